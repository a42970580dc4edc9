package snapshot

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
)

// Loss is a range of consecutive messages whose payloads are damaged or missing.
type Loss struct {
	Spool, Queue string
	First        fsm.MessageID
	Count        uint64
	File         string // the payload file, if there is one
}

// String returns a description of the lost messages.
func (l Loss) String() string {
	ids := "message " + l.First.String()
	if l.Count > 1 {
		ids = fmt.Sprintf("messages %s to %s", l.First, l.id(l.Count-1))
	}
	return fmt.Sprintf("%s of queue %s in spool %s", ids, l.Queue, l.Spool)
}

func (l Loss) id(i uint64) fsm.MessageID {
	return fsm.MessageID{Queue: l.First.Queue, Message: l.First.Message + i}
}

// Losses lists the messages without a payload, in the order of their ids.
type Losses []Loss

// Add adds a message to the list. It extends the last range if the message directly follows that range and
// has the same file.
func (all *Losses) Add(spool, queue string, id fsm.MessageID, file string) {
	if n := len(*all); n > 0 {
		if last := &(*all)[n-1]; last.File == file && last.id(last.Count) == id {
			last.Count++
			return
		}
	}
	*all = append(*all, Loss{spool, queue, id, 1, file})
}

// Messages returns the total number of messages in all ranges.
func (all Losses) Messages() (n uint64) {
	for _, l := range all {
		n += l.Count
	}
	return n
}

// Drop discards the listed messages from m. It bypasses the Raft log, so it may be used only to prepare
// the initial state of a new cluster.
func (all Losses) Drop(m *fsm.Machine) {
	for _, l := range all {
		for i := range l.Count {
			m.Drop(l.id(i))
		}
	}
}

// LeftOut returns the messages whose payloads were missing from the snapshot that m was read from.
func LeftOut(m *fsm.Machine) (all Losses) {
	for s := range m.Image().StoredIn(fsm.Nowhere) {
		spool, queue := m.QueueOf(s.ID)
		all.Add(spool, queue, s.ID, "")
	}
	return all
}
