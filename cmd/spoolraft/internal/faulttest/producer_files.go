package faulttest

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// maxListed ends the search of a large tree. The nearest files come first.
	maxListed = 10_000
	// maxAddedBytes is how much of each file's new text is read.
	maxAddedBytes = 1 << 20
	// tailBytes is how much of a file's end must stay in place for new text to count as appended.
	tailBytes = 1 << 10
)

// listFiles returns the regular files below a directory, where a producer may keep a log or its refused lines.
// It leaves out what it cannot read, and follows no links.
func listFiles(root string) map[string]os.FileInfo {
	files := map[string]os.FileInfo{}
	for dirs, listed := []string{root}, 0; len(dirs) > 0 && listed < maxListed; dirs = dirs[1:] {
		entries, _ := os.ReadDir(dirs[0])
		listed += len(entries)
		for _, entry := range entries {
			path := filepath.Join(dirs[0], entry.Name())
			if entry.IsDir() {
				dirs = append(dirs, path)
			} else if info, err := entry.Info(); err == nil && info.Mode().IsRegular() {
				files[path] = info
			}
		}
	}
	return files
}

// watchFiles returns a function that returns the text which has since been written below a directory.
func watchFiles(root string) (written func() string) {
	before, tails := listFiles(root), map[string]string{}
	for path, info := range before {
		tails[path] = tailAt(path, info.Size())
	}
	return func() string {
		var all strings.Builder
		after := listFiles(root)
		for _, path := range slices.Sorted(maps.Keys(after)) {
			var text string
			switch now, old := after[path], before[path]; {
			case old != nil && now.Size() > old.Size() && tailAt(path, old.Size()) == tails[path]:
				text = readAt(path, old.Size(), maxAddedBytes)
			case old == nil || now.Size() != old.Size() || !now.ModTime().Equal(old.ModTime()):
				text = readAt(path, 0, maxAddedBytes)
			}
			if isBinary := strings.ContainsRune(text, 0); text != "" && !isBinary {
				all.WriteString(text + "\n")
			}
		}
		return all.String()
	}
}

func tailAt(path string, end int64) string {
	return readAt(path, max(end-tailBytes, 0), min(end, tailBytes))
}

// readAt returns as much of a part of a file as it can read.
func readAt(path string, offset, size int64) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	text, _ := io.ReadAll(io.NewSectionReader(file, offset, size))
	return string(text)
}
