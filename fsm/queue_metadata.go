package fsm

import "unicode/utf8"

// MaxMetadataBytes is the length limit of a queue's [Metadata].
const MaxMetadataBytes = 64 << 10

// Metadata is a text that a protocol adapter, such as the SQS API, keeps with a queue or topic. The
// machine does not interpret it.
type Metadata struct {
	Text string // valid UTF-8
	// Revision counts the writes, and is 0 before the first write. In an [OpUpdateThisQueue] command, it is
	// instead the revision that the caller expects the queue's metadata to have. If the actual revision
	// differs, the result is [CodeVersionConflict].
	Revision uint64
}

func (d *Metadata) valid() bool { return len(d.Text) <= MaxMetadataBytes && utf8.ValidString(d.Text) }

// newMetadata returns the metadata that the command writes, or nil.
func (c *Command) newMetadata() *Metadata {
	switch c.Op {
	case OpCreateQueue, OpUpdateThisQueue, OpCreateTopic, OpUpdateTopic, OpSubscribe:
		return c.Metadata
	}
	return nil
}

func (q *queue) setMetadata(d Metadata) {
	q.metadata, q.metadataDigest = d, 0
	if d.Revision > 0 {
		q.metadataDigest = uint64(digest(16).word(d.Revision).text(d.Text))
	}
}

// writeMetadata stores the command's metadata, if it has any, as the next revision.
func (q *queue) writeMetadata(c *Command) {
	if d := c.newMetadata(); d != nil {
		q.setMetadata(Metadata{Text: d.Text, Revision: q.metadata.Revision + 1})
	}
}
