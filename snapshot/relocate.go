package snapshot

import (
	"fmt"
	"io"

	"github.com/spoolraft/spoolraft/fsm"
)

// Relocate copies a snapshot from another node, and makes the copy refer to this node's payload files. For
// each message it calls the place callback, which may change the location of the message's payload. If the
// location is [fsm.Nowhere], the snapshot left the payload out, and the callback must set a location. If
// the snapshot is still at log version [fsm.BaseVersion], the copy includes all payloads and the callback
// is not called.
//
// The callback gets payloads as they were sent, and no messages of the copy share one. A snapshot cannot
// refer to the sent form of a compressed payload, so the copy includes such a payload. If the original left
// it out, it must be readable when the callback returns.
func Relocate(w io.Writer, r io.Reader, to Places, place func(queue uint64, m *fsm.MessageRecord) error) error {
	return rewrite(w, r, nil, to, &rewriter{
		unshared: make(map[fsm.MessageID]sharedText),
		change:   func(queue uint64, m *fsm.MessageRecord) error { return placeAsSent(queue, m, place) },
	})
}

// RelocateRaw is like [Relocate], but leaves payloads compressed. For a shared payload, it calls place once,
// as if that were a message of its topic.
func RelocateRaw(w io.Writer, r io.Reader, to Places, place func(queue uint64, m *fsm.MessageRecord) error) error {
	return rewrite(w, r, nil, to, &rewriter{change: place})
}

func placeAsSent(queue uint64, m *fsm.MessageRecord, place func(uint64, *fsm.MessageRecord) error) (err error) {
	if err := m.Expand(); err != nil {
		return err
	}
	included := m.Payload
	if err := place(queue, m); err != nil {
		return err
	}
	if compressed := m.RawForm != (fsm.RawForm{}); compressed && included != "" && m.Placed != nil {
		m.Payload, m.Placed = included, nil
	}
	if err := m.Compress(); err != nil || m.Placed == nil || m.Placed.Referable() {
		return err
	}
	if m.Payload, err = new(fsm.PlaceReader).Read(m.Placed); err != nil {
		return fmt.Errorf("message %d of queue %d is stored compressed, so only RelocateRaw can reserve a location for it: %w", m.Number, queue, err)
	}
	m.Placed = nil
	return nil
}

// sharedText is a publish's text, or its location.
type sharedText struct {
	payload string
	placed  *fsm.Placed
}

func (t sharedText) clone() sharedText {
	if t.placed != nil {
		t.placed = new(*t.placed)
	}
	return t
}

// unshare gives the message that d has just read its own copy of a shared text.
func (c *rewriter) unshare(d *decoder) {
	text, ok := c.unshared[c.message.Publication.ID]
	if !ok {
		d.Fail()
	}
	text = text.clone()
	c.message.Payload, c.message.Placed, c.message.Shares = text.payload, text.placed, false
}
