package storage

import (
	"os"
	"path/filepath"

	"github.com/spoolraft/spoolraft/internal/disk/diskspace"
)

// DiskSpace returns the bytes available to an unprivileged process, and the total size of the
// file system at path.
func DiskSpace(path string) (free, size uint64, err error) { return diskspace.Measure(path) }

// trialFile exists only for a moment; see [Directory.RefusesWrites].
const trialFile = "trial.tmp"

// RefusesWrites reports whether the disk has no room for another file of the log. Its free bytes do not show a lack
// of inodes or an exceeded quota, so RefusesWrites tries to create such a file, but only if there is a reason for doubt.
func (s *Directory) RefusesWrites() bool {
	doubtful := s.Log.wasRefused.Swap(false) || diskspace.LacksInodes(s.dir)
	if !doubtful || s.home.Check() != nil {
		return false
	}
	path := filepath.Join(s.dir, trialFile)
	os.Remove(path)
	defer os.Remove(path)
	f, err := walFiles().Create(s.dir, trialFile, s.segmentBytes)
	if err == nil {
		f.Close()
	}
	if IsNoSpace(err) {
		s.Log.wasRefused.Store(true)
	}
	return IsNoSpace(err)
}
