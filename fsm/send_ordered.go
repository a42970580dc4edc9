package fsm

import "errors"

// MaxOrderedSends is the number of sends that one [OpSendInOrder] can carry.
const MaxOrderedSends = 1_000

// OrderedSends is the content of an [OpSendInOrder].
type OrderedSends struct{ Sends []Command }

// Sent is an accepted item of an [OpSendInOrder].
type Sent struct {
	ID        MessageID
	Duplicate bool // the deduplication key had already been used, and ID identifies the original message
	Copies    int  // how many queues a publish has reached; set from log version [OrderedCopies] on
}

// SendInOrder returns a command that applies sends in order and stops at the first one that is refused, so
// no message overtakes its predecessor. Use [Result.Item] for the outcomes.
//
// There must be 1 to [MaxOrderedSends] valid OpSend commands, all for the same queue or topic. Their
// payloads must total at most [MaxPayloadBytes]. Otherwise the whole command is invalid.
func SendInOrder(sends []Command) Command {
	c := Command{Op: OpSendInOrder, Ordered: &OrderedSends{sends}}
	if len(sends) > 0 {
		c.Spool, c.Queue, c.Topic = sends[0].Spool, sends[0].Queue, sends[0].Topic
	}
	return c
}

// Sends returns the items of an [OpSendInOrder], and nil for any other command.
func (c *Command) Sends() []Command {
	if c.Op != OpSendInOrder || c.Ordered == nil {
		return nil
	}
	return c.Ordered.Sends
}

// Item returns the result of the i-th send of an [OpSendInOrder].
func (r *Result) Item(i int) Result {
	switch {
	case i > len(r.Sent):
		return Result{Code: CodePredecessorFailed}
	case i == len(r.Sent):
		refusal := *r
		refusal.Sent, refusal.Targets = nil, nil
		refusal.Keeps = false
		return refusal
	case r.Sent[i].Duplicate:
		return Result{Code: CodeDuplicate, ID: r.Sent[i].ID, Keeps: r.Keeps}
	}
	return Result{ID: r.Sent[i].ID, Sent: r.Sent[i : i+1], Keeps: r.Keeps}
}

// Copies returns how many queues a publish has reached, given its result or its [Result.Item].
func (r *Result) Copies() int {
	if len(r.Sent) > 0 {
		return r.Sent[0].Copies
	}
	return len(r.Targets)
}

// Divisible reports whether c is a valid [OpSendInOrder] with several sends. A cluster proposes such a
// command in pieces if it is too large for one log entry.
func (c *Command) Divisible() bool { return len(c.Sends()) > 1 && c.validSends() }

// PartialError is the error of an [OpSendInOrder] that failed after its first pieces were stored. It wraps
// [ErrUnknown], because the command as a whole is neither applied nor safe to repeat without keys.
// [Outcome.Item] has the exact outcome of each send.
type PartialError struct {
	Rest error // the error of the sends that [Result.Sent] does not list
}

func (e PartialError) Error() string {
	return "only the first sends are known to be stored: " + e.Rest.Error()
}

// Unwrap returns [ErrUnknown].
func (e PartialError) Unwrap() error { return ErrUnknown }

// Extend adds the outcome of the next piece of an [OpSendInOrder] to that of its stored pieces.
func (o *Outcome) Extend(piece Outcome) {
	if piece.Err != nil && len(o.Result.Sent) > 0 {
		piece.Err = PartialError{piece.Err}
	}
	piece.Result.Sent = append(o.Result.Sent, piece.Result.Sent...)
	piece.Result.Targets = mergeTargets(o.Result.Targets, piece.Result.Targets)
	piece.Result.Keeps = o.Result.Keeps || piece.Result.Keeps
	*o = piece
}

// Item returns the outcome of the i-th send of an [OpSendInOrder].
func (o *Outcome) Item(i int) Outcome {
	if o.Err == nil || i < len(o.Result.Sent) {
		return Outcome{Result: o.Result.Item(i)}
	}
	if partial, ok := errors.AsType[PartialError](o.Err); ok {
		return Outcome{Err: partial.Rest}
	}
	return Outcome{Err: o.Err}
}

func (c *Command) validSends() bool {
	sends := c.Sends()
	for i := range sends {
		if s := &sends[i]; s.Op != OpSend || s.Spool != c.Spool || s.Queue != c.Queue || s.Topic != c.Topic || !s.valid() {
			return false
		}
	}
	return len(sends) > 0 && len(sends) <= MaxOrderedSends && c.sentBytes() <= MaxPayloadBytes
}

func (m *Machine) sendInOrder(sp *spool, c *Command) Result {
	sends := c.Sends()
	var sent []Sent
	var targets []uint64
	keeps := false
	for i := range sends {
		r := m.send(sp, &sends[i])
		keeps = keeps || r.Keeps
		if r.Code != CodeOK && r.Code != CodeDuplicate {
			r.Sent = sent
			r.Targets = targets
			r.Keeps = keeps
			return r
		}
		item := Sent{ID: r.ID, Duplicate: r.Code == CodeDuplicate}
		if m.rules >= OrderedCopies {
			item.Copies = len(r.Targets)
		}
		sent = append(sent, item)
		targets = mergeTargets(targets, r.Targets)
	}
	return Result{Sent: sent, Targets: targets, Keeps: keeps}
}
