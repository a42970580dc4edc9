package offline

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spoolraft/spoolraft/fsm"
)

// spillBytes is how many bytes of payloads an export keeps in memory.
const spillBytes = 32 << 20

// spillFile is a temporary file for the payloads that an export cannot read again from its source: those from a
// pipe, and those in a node's snapshot and log. The zero value creates the file when it is first needed.
type spillFile struct {
	file  *os.File
	bytes int64
}

// relieve moves the payloads out of memory once there are too many.
func (s *spillFile) relieve(m *fsm.Machine) error {
	if m.PayloadSizes().InMemory < spillBytes {
		return nil
	}
	if err := s.take(m); err != nil {
		return fmt.Errorf("a temporary file cannot be written: %w. Set TMPDIR to a directory with room for the source's payloads", err)
	}
	return nil
}

func (s *spillFile) take(m *fsm.Machine) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "spoolraft-export-"); err != nil {
			return err
		}
		os.Remove(s.file.Name()) // A killed process then leaves nothing. Windows refuses, so close tries again.
	}
	w := bufio.NewWriterSize(s.file, exportBufferBytes)
	for run := range m.Image().Oldest() {
		for _, text := range run.Texts {
			_, _ = w.WriteString(text) // Flush returns the error.
		}
		m.Move(run, s.file, s.bytes)
		s.bytes += int64(run.Bytes)
	}
	return w.Flush()
}

func (s *spillFile) close() {
	if s.file != nil {
		s.file.Close()
		os.Remove(s.file.Name())
	}
}

// holdsTempDir reports whether temporary files would land in dir, as they do in the container image.
func holdsTempDir(dir string) bool {
	info, _ := os.Stat(dir)
	for temp, _ := filepath.Abs(os.TempDir()); temp != filepath.Dir(temp); temp = filepath.Dir(temp) {
		if parent, _ := os.Stat(temp); os.SameFile(info, parent) {
			return true
		}
	}
	return false
}
