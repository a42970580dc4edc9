package propose

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file divides a large call into parts, each of which is proposed when the previous one has ended.

// MaxPartBytes limits the commands that one call has under way, including the copies of publishes. It is
// half of the queue of a leader with the smallest memory budget.
const MaxPartBytes = 4 << 20

const (
	errOutOfTime     fsm.NotAppliedError = "the earlier items of the batch used up the time for the request"
	errEarlierPart   fsm.NotAppliedError = "an earlier item of the batch could not be confirmed"
	errFiltersChange fsm.NotAppliedError = "the filters of the topic changed while the batch was being stored"
)

// DoAll proposes several commands in the given order, and returns their outcomes. The commands may share a
// deduplication key. An [fsm.OpSendInOrder] that is too large for one entry is proposed in pieces, and can
// end with an [fsm.PartialError].
func (d *Dispatcher) DoAll(ctx context.Context, cmds []fsm.Command) []fsm.Outcome {
	if d.nextPart(cmds) == len(cmds) {
		return d.doPart(ctx, cmds)
	}
	s, outs := sequence{d: d}, make([]fsm.Outcome, 0, len(cmds))
	for len(outs) < len(cmds) {
		rest := cmds[len(outs):]
		if n := d.nextPart(rest); n > 0 {
			outs = append(outs, s.do(ctx, rest[:n])...)
		} else {
			outs = append(outs, s.doInPieces(ctx, rest[0].Sends()))
		}
	}
	return outs
}

func (d *Dispatcher) nextPart(cmds []fsm.Command) int { return d.leading(cmds, MaxPartBytes) }

// leading returns how many of the first commands fit into maxBytes, and with their copies into a part. The
// first command always fits, except that the count stops before an ordered send that must be cut into pieces.
func (d *Dispatcher) leading(cmds []fsm.Command, maxBytes int) int {
	total, totalCopies := 0, 0
	for n := range cmds {
		c := &cmds[n]
		bytes, copies := commandBytes(c), 0
		if c.Topic != "" {
			copies = d.cfg.CopyBytes(c)
		}
		total, totalCopies = total+bytes, totalCopies+copies
		if n > 0 && (total > maxBytes || total+totalCopies > MaxPartBytes) ||
			(bytes > MaxBatchBytes || bytes+copies > MaxPartBytes) && c.Divisible() {
			return n
		}
	}
	return len(cmds)
}

// sequence proposes the parts of one call.
type sequence struct {
	d       *Dispatcher
	stopped error // if set, the remaining parts are refused with this error
}

// do proposes a part and waits for its outcomes. After an error, the later parts are refused, because they
// could overtake a command that is still under way, or that the client will repeat.
func (s *sequence) do(ctx context.Context, part []fsm.Command) []fsm.Outcome {
	if s.stopped != nil {
		return slices.Repeat([]fsm.Outcome{{Err: s.stopped}}, len(part))
	}
	begun := time.Now()
	outs := s.d.doPart(ctx, part)
	if !hasTimeForAnother(ctx, time.Since(begun)) {
		s.stopped = errOutOfTime
	}
	for i := range outs {
		switch err := outs[i].Err; {
		case errors.Is(err, fsm.ErrUnknown):
			s.stopped = errEarlierPart
		case err != nil && !isBehind(err): // A feature that the cluster lacks concerns only the command that uses it.
			s.stopped = err
		}
	}
	return outs
}

// doInPieces proposes the sends of an [fsm.OpSendInOrder], one entry's worth at a time. A piece is proposed
// only when all earlier sends are known to be stored, so no refusal or failover can leave a gap.
func (s *sequence) doInPieces(ctx context.Context, sends []fsm.Command) (whole fsm.Outcome) {
	for len(sends) > 0 && whole.Result.Code == fsm.CodeOK && whole.Err == nil {
		n := s.d.leading(sends, MaxBatchBytes-itemOverheadBytes)
		piece := s.do(ctx, []fsm.Command{fsm.SendInOrder(sends[:n])})[0]
		if piece.Result.Code == fsm.CodeStaleRoute && len(whole.Result.Sent) > 0 {
			piece = fsm.Outcome{Err: errFiltersChange} // That code would make the router repeat the stored pieces.
		}
		whole.Extend(piece)
		sends = sends[n:]
	}
	return whole
}
