package faulttest

import (
	"bytes"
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
)

// listing has the regular files below a directory, where a producer may keep a log or its refused lines.
type listing map[string]os.FileInfo

// listFiles leaves out what it cannot read, and follows no links.
func listFiles(root string) listing {
	files := listing{}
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

// textSince returns the text that was written after an earlier listing. A file that grew counts as appended to.
func (l listing) textSince(earlier listing) string {
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(l)) {
		switch now, old := l[path], earlier[path]; {
		case old != nil && now.Size() > old.Size():
			text.WriteString(textFrom(path, old.Size()))
		case old == nil || !now.ModTime().Equal(old.ModTime()):
			text.WriteString(textFrom(path, 0))
		}
	}
	return text.String()
}

// textFrom returns "" for a file that is unreadable or binary, such as a node's data.
func textFrom(path string, offset int64) string {
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, offset, maxAddedBytes))
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return ""
	}
	return string(text) + "\n"
}
