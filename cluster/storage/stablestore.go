package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// errNoSuchKey has the exact text by which Raft recognizes a missing key.
var errNoSuchKey = errors.New("not found")

// The keys that Raft uses.
const (
	CurrentTerm  = "CurrentTerm"
	lastVoteTerm = "LastVoteTerm"
	lastVoteCand = "LastVoteCand"
)

const VoteBytes = 20

// Latest returns an encoding of the current term, the term of the last vote, and a checksum of the
// candidate that received the vote.
func (s *checkedStable) Latest() []byte {
	note := make([]byte, 0, VoteBytes+4)
	for _, key := range [...]string{CurrentTerm, lastVoteTerm} {
		term, _ := s.GetUint64([]byte(key)) // 0 if the key is not set yet
		note = binary.BigEndian.AppendUint64(note, term)
	}
	candidate, _ := s.Get([]byte(lastVoteCand))
	return binary.BigEndian.AppendUint32(note, crc32.Checksum(candidate, castagnoli))
}

// verify detects a lost vote by comparing the store with the [mark] file, a separate file that holds a
// copy of the latest vote. The store is a Bolt database, which silently falls back to its previous state
// if the newest state is damaged. A node that loses a vote could vote twice.
func (s *checkedStable) verify() error {
	if s.Forgot(s.mark.Read(VoteBytes)) {
		return DamagedError{s.path, "it does not hold the latest vote", nil}
	}
	return nil
}

// Forgot reports whether the store has lost a term or a vote. It compares the store with noted, an earlier
// result of [checkedStable.Latest].
func (s *checkedStable) Forgot(noted []byte) bool {
	if noted == nil {
		return false
	}
	held := s.Latest()
	newer := func(from, to int) bool { return bytes.Compare(noted[from:to], held[from:to]) > 0 }
	other := bytes.Equal(noted[8:16], held[8:16]) && !bytes.Equal(noted[16:], held[16:])
	return newer(0, 8) || newer(8, 16) || other
}

// checkedStable wraps the store of terms and votes. It adds a checksum to every value, and reports its
// writes to the [watchdog], which detects a stalled disk.
type checkedStable struct {
	raft.StableStore
	path    string
	mark    mark // records the latest vote
	watch   *watchdog
	fault   *diskFault
	damaged func(error)

	written   sync.Map // the last value that this process has fsynced for each key, as strings
	writing   atomic.Bool
	busyUntil atomic.Pointer[time.Time] // see [checkedStable.Voting]
}

// Voting reports whether the node is storing a term or a vote. A vote takes several writes, and requests
// queue up behind them, so each write counts for a quarter longer than it took.
func (s *checkedStable) Voting() bool {
	if s.writing.Load() {
		return true
	}
	until := s.busyUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// Set implements raft.StableStore. If the write fails, Set stops the node instead of returning an error,
// because Raft would panic on the error.
func (s *checkedStable) Set(key, val []byte) error {
	if err := s.write(key, val); err != nil {
		s.fault.hold(DiskError{s.path, true, err})
	}
	if string(key) == lastVoteTerm {
		// Raft sets the vote's candidate next. That call copies the whole vote to s.mark, a separate file used to
		// detect a lost vote.
		return nil
	}
	if err := s.mark.write(s.Latest()); err != nil {
		s.fault.hold(DiskError{s.mark.f.Name(), true, err})
	}
	return nil
}

// write stores a value, which costs two fsyncs. It skips a value that this process has already written: Raft
// sets the same term again whenever a candidate finds a leader, and may vote for the same candidate again.
// What an earlier process wrote may be only in the page cache, so it is written again.
func (s *checkedStable) write(key, val []byte) error {
	sealed := append(append(make([]byte, 0, len(val)+4), val...), 0, 0, 0, 0)
	binary.BigEndian.PutUint32(sealed[len(val):], valueSum(key, val))
	defer s.watch.begin("writing the vote")()
	if last, _ := s.written.Load(string(key)); last == string(val) {
		return nil
	}
	s.writing.Store(true)
	defer func(begun time.Time) {
		until := time.Now().Add(time.Since(begun) / 4)
		s.busyUntil.Store(&until)
		s.writing.Store(false)
	}(time.Now())
	if err := s.StableStore.Set(key, sealed); err != nil {
		return err
	}
	s.written.Store(string(key), string(val))
	return nil
}

// Get implements raft.StableStore.
func (s *checkedStable) Get(key []byte) ([]byte, error) {
	sealed, err := s.StableStore.Get(key)
	if err != nil {
		return nil, err
	}
	val, err := unseal(s.path, key, sealed)
	if err != nil {
		s.damaged(err)
	}
	return val, err
}

// SetUint64 implements raft.StableStore.
func (s *checkedStable) SetUint64(key []byte, val uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// GetUint64 implements raft.StableStore.
func (s *checkedStable) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, errNoSuchKey
	}
	return binary.BigEndian.Uint64(b), nil
}

// checkVote returns a function that verifies one stored value. It treats an unknown key as
// damage.
func checkVote(path string) func(bucket, key, sealed []byte) error {
	return func(_, key, sealed []byte) error {
		switch string(key) {
		case CurrentTerm, lastVoteTerm, lastVoteCand:
		default:
			return DamagedError{path, fmt.Sprintf("it holds the unexpected key %q", key), nil}
		}
		_, err := unseal(path, key, sealed)
		return err
	}
}

func unseal(path string, key, sealed []byte) ([]byte, error) {
	n := len(sealed) - 4
	if n < 0 || binary.BigEndian.Uint32(sealed[n:]) != valueSum(key, sealed[:n]) {
		return nil, DamagedError{path, "the value of " + string(key) + " fails its checksum", nil}
	}
	return sealed[:n], nil
}

func valueSum(key, val []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, val)
}
