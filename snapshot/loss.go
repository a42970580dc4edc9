package snapshot

import (
	"fmt"
	"slices"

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
	if l.First.IsOutput() {
		return fmt.Sprintf("the results or progress of %d of the messages of queue %s in spool %s", l.Count, l.Queue, l.Spool)
	}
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

// lossFinder lists the messages without a payload while the records of a snapshot pass by.
type lossFinder struct {
	publishes Losses // the shared payloads that are left out
	messages  Losses
}

func (f *lossFinder) shared(topic uint64, m *fsm.MessageRecord) {
	if isLeftOut(m) {
		f.publishes.Add("", "", fsm.MessageID{Queue: topic, Message: m.Number}, "")
	}
}

func (f *lossFinder) message(q *fsm.QueueRecord, m *fsm.MessageRecord) {
	if isLeftOut(m) || f.publishes.sharedBy(m) != nil {
		f.messages.Add(q.Spool, q.Name, fsm.MessageID{Queue: q.Number, Message: m.Number}, "")
	}
}

func (f *lossFinder) output(q *fsm.QueueRecord, r *fsm.OutputRecord) {
	if isLeftOut(&r.Text) {
		f.messages.Add(q.Spool, q.Name, fsm.MessageID{Queue: r.Holder, Message: r.Text.Number}, "")
	}
}

func isLeftOut(m *fsm.MessageRecord) bool { return m.Placed != nil && m.Placed.In == fsm.Nowhere }

// sharedBy returns the range that has the publish whose payload m shares, or nil.
func (all Losses) sharedBy(m *fsm.MessageRecord) *Loss {
	if !m.Shares {
		return nil
	}
	i, _ := slices.BinarySearchFunc(all, m.Publication.ID, func(l Loss, id fsm.MessageID) int { return l.id(l.Count - 1).Compare(id) })
	if i == len(all) || all[i].First.Compare(m.Publication.ID) > 0 {
		return nil
	}
	return &all[i]
}

// OfMessages takes a list of ids from [fsm.Image.Stored], and returns it with each shared payload replaced
// by all the messages that have lost it.
func (all Losses) OfMessages(m *fsm.Machine) Losses {
	messages := slices.DeleteFunc(slices.Clone(all), func(l Loss) bool { return m.IsShared(l.First) })
	if len(messages) == len(all) {
		return all
	}
	for q := range m.Image().Queues() {
		queue := q.Summary()
		for r := range q.Messages() {
			if l := all.sharedBy(&r); l != nil {
				messages.Add(queue.Spool, queue.Name, fsm.MessageID{Queue: queue.Number, Message: r.Number}, l.File)
			}
		}
	}
	slices.SortFunc(messages, func(a, b Loss) int { return a.First.Compare(b.First) })
	return messages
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
	return all.OfMessages(m)
}
