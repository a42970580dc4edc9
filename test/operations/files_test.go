package operations

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// notSource names the directories that hold build output, installed packages or test data.
var notSource = []string{"bin", "build", "dist", "out", "node_modules", "testdata", "venv", "__pycache__"}

// sourceFiles lists the files under dir, relative to the root of the repository.
func sourceFiles(t *testing.T, dir string) []string {
	t.Helper()
	var paths []string
	err := fs.WalkDir(os.DirFS(root), dir, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Type().IsRegular():
			paths = append(paths, path)
		case entry.IsDir() && path != dir && (strings.HasPrefix(entry.Name(), ".") || slices.Contains(notSource, entry.Name())):
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// pages lists the Markdown files under dir.
func pages(t *testing.T, dir string) []string {
	t.Helper()
	return slices.DeleteFunc(sourceFiles(t, dir), func(path string) bool { return !strings.HasSuffix(path, ".md") })
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// checkout returns the absolute path of the repository.
func checkout(t *testing.T) string {
	dir, err := filepath.Abs(root)
	must(t, err)
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
