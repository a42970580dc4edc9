package backlog

import (
	"cmp"
	"errors"
	"hash/crc32"
	"slices"
	"sort"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file finds payloads in the Raft log, which holds a second copy of the most recently sent payloads.

// reorderMs is how much earlier an entry's time may be than the time of the previous entry. A leader
// assigns times in order, but two of its goroutines may append their entries in the opposite order.
const reorderMs = 250

// Log is a range of a node's log entries, applied or not.
//
// An entry does not record the ids of its messages, so payloads cannot be found by id. However, the
// entry's log time is the time at which its messages were created, called their birth time. A payload is
// therefore identified by its birth time, length and checksum. If two different payloads share all three,
// neither is used.
type Log struct {
	First, Last uint64
	// Read returns the batch of commands in the Raft log entry at index. It returns nil if the entry has no
	// batch, is damaged or is no longer in the log.
	Read func(index uint64) (*fsm.Batch, error)
}

// Identity identifies a payload in a [Log], whose entries record no message ids. It holds the time at
// which the message was first sent, and the payload's length and checksum.
type Identity struct {
	BornMs     int64
	Bytes, Sum uint32
}

func identify(bornMs int64, text []byte) Identity {
	return Identity{bornMs, uint32(len(text)), crc32.Checksum(text, castagnoli)}
}

func (a Identity) compare(b Identity) int {
	return cmp.Or(cmp.Compare(a.BornMs, b.BornMs), cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Sum, b.Sum))
}

// visitText receives a payload and the log time at which its message was originally sent. The payload is
// valid only until the function returns.
type visitText func(bornMs int64, text []byte) error

// texts calls visit for each payload in the log's entries, up to the log time untilMs. It also passes the
// time at which the payload's message was created. It computes that time from the entry's timestamp as the
// state machine does: the time never decreases, and an entry after state.Index gets a time of at least
// state.NowMs.
func (l Log) texts(state fsm.HeaderRecord, untilMs int64, visit visitText) error {
	var nowMs int64
	var b []byte
	for i := max(l.First, 1); i <= l.Last; i++ {
		batch, err := l.Read(i)
		if err != nil {
			return err
		}
		if batch == nil {
			continue
		}
		if nowMs = max(nowMs, batch.NowMs); i > state.Index {
			nowMs = max(nowMs, state.NowMs)
		}
		if nowMs > untilMs {
			break
		}
		for text := range batch.Texts() {
			b = append(b[:0], text...)
			if err := visit(nowMs, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// timeFrom returns the log time of the entry at index, or else of the nearest entry that has a time. It
// searches forward if step is 1, and backward if step is -1. It returns 0 if it finds no such entry.
func (l Log) timeFrom(index uint64, step int64) (int64, error) {
	for ; max(l.First, 1) <= index && index <= l.Last; index += uint64(step) {
		if batch, err := l.Read(index); err != nil {
			return 0, err
		} else if batch != nil && batch.NowMs != 0 {
			return batch.NowMs, nil
		}
	}
	return 0, nil
}

// Find returns one result for each identity in want: the payload, or nil if the log does not have it. It
// reads only the entries from around the times at which the wanted messages were first sent.
func (l Log) Find(want []Identity) ([][]byte, error) {
	found := make([][]byte, len(want))
	firstMs, err := l.timeFrom(l.First, 1)
	wanted := make(map[Identity][]int)
	var times []int64
	for i, id := range want {
		if firstMs != 0 && id.BornMs >= firstMs {
			wanted[id], times = append(wanted[id], i), append(times, id.BornMs)
		}
	}
	if len(times) == 0 {
		return found, err
	}
	fromMs := slices.Min(times) - reorderMs
	l.First += uint64(sort.Search(int(l.Last-l.First), func(i int) bool {
		ms, errRead := l.timeFrom(l.First+uint64(i), 1)
		err = cmp.Or(err, errRead)
		return ms == 0 || ms >= fromMs
	}))
	offer := func(id Identity, text []byte) {
		at := wanted[id]
		switch {
		case len(at) == 0 || slices.Equal(found[at[0]], text):
			return
		case found[at[0]] != nil:
			delete(wanted, id)
			text = nil
		}
		text = slices.Clone(text)
		for _, i := range at {
			found[i] = text
		}
	}
	return found, errors.Join(err, l.texts(fsm.HeaderRecord{}, slices.Max(times), func(bornMs int64, text []byte) error {
		offer(identify(bornMs, text), text)
		return nil
	}))
}

// Needed reports whether the log's entries hold a payload that the state refers to, but that cannot be
// read from its payload file. In that case Needed notifies the [Repairer], and the caller must keep the
// entries until the file is repaired.
//
// Needed does not rely on damage having been noticed before. For every message that was first sent within
// the time range of the entries, it tries to read the payload from the payload file. A log entry that is
// itself unreadable is never needed. Before Needed reports false, it makes sure that the copies in the
// files are durable.
//
// It calls pace before it checks each payload. That function may pause.
func (l Log) Needed(state *fsm.Image, pace func()) bool {
	fromMs, _ := l.timeFrom(l.First, 1)
	toMs, _ := l.timeFrom(l.Last, -1)
	if fromMs == 0 {
		return false
	}
	var from fsm.PlaceReader
	var bad []Identity
	var badBytes int
	hasAny := func() bool {
		found, _ := l.Find(bad)
		bad, badBytes = bad[:0], 0
		return slices.ContainsFunc(found, func(b []byte) bool { return b != nil })
	}
	needed, good := false, make(unsynced)
	for s, bornMs := range state.StoredBetween(fromMs, toMs+reorderMs) {
		pace()
		if _, err := from.Check(&s.Placed); err == nil {
			good.relyOn(&s.Placed)
			continue
		}
		if s.In.(*file).ReadFailed(); needed {
			continue
		}
		bad, badBytes = append(bad, Identity{bornMs, s.Bytes, s.Sum}), badBytes+int(s.Bytes)
		needed = badBytes >= BatchBytes && hasAny()
	}
	return needed || len(bad) > 0 && hasAny() || good.sync() != nil
}
