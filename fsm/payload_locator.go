package fsm

import (
	"iter"

	"github.com/spoolraft/spoolraft/fsm/internal/table"
)

// Locator finds the messages of an [Image], a read-only copy of the state, by the ids that they got when
// they were first sent. A message's id changes when it moves to another queue.
type Locator struct {
	image *Image
	// moved indexes the messages that have been moved. It has one table for each queue that such messages were
	// first sent to, keyed by queue number. Each row holds a message's original number and its current id.
	// [Locator.Find] builds the index when it first needs it.
	moved map[uint64]*table.Table[[4]uint64, struct{}]
}

// Locator returns a [Locator] for this copy of the state. The locator is not safe for concurrent use.
func (i *Image) Locator() *Locator { return &Locator{image: i} }

// Find returns the current id of the message that was first sent with the id born. It reports false if the
// locator's copy of the state does not contain the message.
func (l *Locator) Find(born MessageID) (MessageID, bool) {
	if _, _, ok := l.image.m.findPayload(born); ok {
		return born, true
	}
	if l.moved == nil {
		l.index()
	}
	var r [4]uint64
	t := l.moved[born.Queue]
	if t == nil {
		return MessageID{}, false
	}
	_, ok := t.Get(table.Key{First: born.Message}, &r)
	return MessageID{r[1], r[2]}, ok
}

func (l *Locator) index() {
	l.moved = make(map[uint64]*table.Table[[4]uint64, struct{}])
	l.image.m.queues.Scan(func(_ uint64, q *queue) bool {
		if q.origins.Len()+q.births.Len() == 0 {
			return true
		}
		q.messages.ascend(0, func(number uint64, x message) bool {
			if born := q.birth(number, &x).ID; born != (MessageID{q.number, number}) {
				if l.moved[born.Queue] == nil {
					l.moved[born.Queue] = new(table.Table[[4]uint64, struct{}])
				}
				l.moved[born.Queue].Set(&[4]uint64{born.Message, q.number, number}, struct{}{})
			}
			return true
		})
		return true
	})
}

// Texts yields, for each message that the batch would add, the string that is stored for it: the trace
// context, the [Envelope] and the payload together. Texts may also yield the payloads of commands that add
// no message.
func (b *Batch) Texts() iter.Seq[string] {
	return func(yield func(string) bool) {
		yieldText := func(c *Command) bool {
			text := c.storedText()
			return text == "" || yield(text)
		}
		for i := range b.Commands {
			c := &b.Commands[i]
			if !yieldText(c) {
				return
			}
			for j := range c.Sends() {
				if !yieldText(&c.Sends()[j]) {
					return
				}
			}
			for send := range c.Unbundle() {
				if !yieldText(send) {
					return
				}
			}
		}
	}
}
