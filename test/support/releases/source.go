package releases

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Source returns a directory in the user's cache that holds a commit's files. Go's build cache depends
// on the path of the source, so a commit that is always built there is compiled only once.
func Source(commit string) (string, error) {
	hash, err := exec.Command("git", "rev-parse", commit).Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse %s: %w", commit, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "spoolraft-test", "source-"+strings.TrimSpace(string(hash)))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	// The tests of several packages may unpack the commit at the same time. The first rename wins.
	work := dir + "." + rand.Text()
	defer os.RemoveAll(work)
	if err := Unpack(commit, work); err != nil {
		return "", err
	}
	if err := os.Rename(work, dir); err != nil && !os.IsExist(err) {
		return "", err
	}
	return dir, nil
}

// Unpack writes a commit's files into dir.
func Unpack(commit, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	cmd := exec.Command("sh", "-c", `cd "$(git rev-parse --show-toplevel)" && git archive "$0" | tar -x -C "$1"`, commit, dir)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the version %s cannot be unpacked: %w\n%s", commit, err, text)
	}
	return nil
}
