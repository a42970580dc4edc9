package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"sync"

	"github.com/spoolraft/spoolraft/internal/disk/pinned"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// mark is a small file that records how far a store has been written. For example, the log's mark holds
// the index of its last entry, so a log that ends before that index has lost data. The mark is written
// after the store's fsync, so it never records more than an intact store holds. It is not fsynced itself:
// it survives a process crash, but after a power failure it may hold an older value, which is harmless.
type mark struct{ f *os.File }

func OpenMark(path string) (mark, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return mark{}, err
	}
	if _, unread := f.Read(make([]byte, 1)); rawdisk.Unreadable(unread) {
		err = f.Truncate(0) // A write to a part of an unreadable block would fail.
	}
	return mark{f}, err
}

func (m mark) write(note []byte) error {
	_, err := m.f.WriteAt(binary.BigEndian.AppendUint32(note, crc32.Checksum(note, castagnoli)), 0)
	return err
}

// Read returns the content of the file, which records how far a store has been written. It returns nil if
// the content is missing or has a wrong checksum. The argument bytes is the length of the content, without
// the checksum.
func (m mark) Read(bytes int) []byte {
	b := make([]byte, bytes+4)
	if _, err := m.f.ReadAt(b, 0); err != nil || binary.BigEndian.Uint32(b[bytes:]) != crc32.Checksum(b[:bytes], castagnoli) {
		return nil
	}
	return b[:bytes]
}

func (m mark) Close() error { return m.f.Close() }

// logMark is a small file that records the index of the last entry stored in the Raft log. A log that ends
// before that index has lost data.
type logMark struct {
	mu sync.Mutex // keeps [logMark.rewrite] from replacing the file during a write
	mark
	index uint64 // the last value that was read or written
}

func OpenLogMark(path string) (m *logMark, err error) {
	m = new(logMark)
	m.mark, err = OpenMark(path)
	m.index, _ = m.Get()
	return m, err
}

func (m *logMark) set(index uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.put(index)
}

func (m *logMark) put(index uint64) error {
	err := m.write(binary.BigEndian.AppendUint64(make([]byte, 0, 12), index))
	if err == nil {
		m.index = index
	}
	return err
}

// check returns an error if the file is missing or damaged. A start needs it to do without a damaged last segment.
func (m *logMark) check() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if stored, _ := m.Get(); stored != m.index {
		return errOutdated
	}
	return checkOpenFile(m.f)
}

// rewrite writes the mark to whichever file now has its name.
func (m *logMark) rewrite(home pinned.Dir) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := home.Check(); err != nil {
		return err
	}
	fresh, err := OpenLogMark(m.f.Name())
	if err != nil {
		return err
	}
	if err = fresh.lower(m.index); err == nil {
		m.mark, fresh.mark = fresh.mark, m.mark
	}
	return errors.Join(err, fresh.Close())
}

// lower reduces the index that the mark file records as the end of the Raft log, and fsyncs the file.
// Without the fsync, a power failure could leave a recorded index beyond the end of the log, and the log
// would seem to have lost entries.
func (m *logMark) lower(index uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.put(index); err != nil {
		return err
	}
	return ofFsync(m.f.Sync())
}

func (m *logMark) Get() (index uint64, ok bool) {
	if note := m.Read(8); note != nil {
		return binary.BigEndian.Uint64(note), true
	}
	return 0, false
}
