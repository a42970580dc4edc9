package storage

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// commandRun is a sequence of consecutive command entries of one term.
type commandRun struct{ first, last, term uint64 }

// commandRuns lists the command entries that were verified at startup, in order.
type commandRuns []commandRun

func (runs *commandRuns) add(l *raft.Log) {
	switch n := len(*runs); {
	case l.Type != raft.LogCommand:
	case n > 0 && (*runs)[n-1].last == l.Index-1 && (*runs)[n-1].term == l.Term:
		(*runs)[n-1].last++
	default:
		*runs = append(*runs, commandRun{l.Index, l.Index, l.Term})
	}
}

func (runs commandRuns) termOf(index uint64) (term uint64, ok bool) {
	i, _ := slices.BinarySearchFunc(runs, index, func(r commandRun, index uint64) int { return cmp.Compare(r.last, index) })
	if i == len(runs) || index < runs[i].first {
		return 0, false
	}
	return runs[i].term, true
}

// Outline is the log store for a Raft instance that is starting. Raft reads every entry after the snapshot, only to find
// the configurations. Until [Outline.End], the outline therefore leaves out the data of commands, and reads no disk for them.
type Outline struct {
	raft.LogStore
	runs atomic.Pointer[commandRuns]
}

// Outline wraps the store that Raft will read. The caller must call [Outline.End] before Raft applies or replicates an entry.
func (s *Directory) Outline(log raft.LogStore) *Outline {
	o := &Outline{LogStore: log}
	o.runs.Store(&s.Log.verified)
	return o
}

// IsMonotonic implements raft.MonotonicLogStore; see [checkedLog.IsMonotonic].
func (o *Outline) IsMonotonic() bool { return true }

// End makes all further reads return whole entries.
func (o *Outline) End() { o.runs.Store(nil) }

// GetLog implements raft.LogStore.
func (o *Outline) GetLog(index uint64, l *raft.Log) error {
	if runs := o.runs.Load(); runs != nil {
		if term, ok := runs.termOf(index); ok {
			*l = raft.Log{Index: index, Term: term, Type: raft.LogCommand}
			return nil
		}
	}
	return o.LogStore.GetLog(index, l)
}
