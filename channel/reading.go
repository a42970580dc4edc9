package channel

import (
	"context"
	"errors"

	"github.com/spoolraft/spoolraft/fsm"
)

// ErrReplaced says that a source goes on without this reading: mostly another node reads it.
var ErrReplaced = errors.New("another node has taken over the partition")

// Reading is a source of records that this node reads, such as a partition of a topic. The
// log entry that stores a record's message also holds how far the source was read, so that
// each record counts once, whoever reads it and however often it comes. It is for one caller
// at a time.
type Reading struct {
	ch         *Channel
	source     fsm.Fingerprint
	generation uint64
	next       uint64 // the offset behind the last record that is done
}

// ReadsOnce reports whether the channel can have a [Reading]: its only step is to enqueue, and
// its keys, if it has any, are beside the queues.
func (ch *Channel) ReadsOnce() bool {
	_, beside := ch.store.(*ReplicatedStore)
	return ch.onlyEnqueues() && (beside || ch.config.Deduplication == nil)
}

// Read takes a source over. The error is an [fsm.BehindError] until the cluster knows of
// sources, without any wait.
func (ch *Channel) Read(ctx context.Context, source fsm.Fingerprint) (*Reading, error) {
	if ch.env.Rules() < fsm.Marks {
		return nil, &fsm.BehindError{}
	}
	r := &Reading{ch: ch, source: source}
	result, err := r.move(ctx, fsm.Command{})
	r.generation, r.next = result.Version, result.Max
	return r, err
}

// Next is the offset from which on records are not done yet.
func (r *Reading) Next() int64 { return int64(r.next) }

// MoveTo has the source go on at another offset, be it before records that are done.
func (r *Reading) MoveTo(ctx context.Context, offset int64) error {
	_, err := r.move(ctx, fsm.Command{Generation: r.generation, After: r.next, Offset: uint64(offset)})
	if err == nil {
		r.next = uint64(offset)
	}
	return err
}

func (r *Reading) move(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	c.Op, c.Name, c.Source = fsm.OpMoveMark, r.ch.name, r.source
	o := r.ch.env.DoAll(ctx, []fsm.Command{c})[0]
	switch {
	case o.Err != nil:
		return fsm.Result{}, o.Err
	case o.Result.Code == fsm.CodeDocumentNotFound:
		return fsm.Result{}, NotFound()
	case o.Result.Code != fsm.CodeOK:
		return fsm.Result{}, ErrReplaced
	}
	return o.Result, nil
}

// Deliver is [Channel.Deliver] for records that come behind each other, in one go. It ends
// with the first that is not done, and returns what became of each up to there.
func (r *Reading) Deliver(ctx context.Context, ds []*Delivery) []error {
	ctx, cancel := context.WithTimeout(ctx, r.ch.config.Timeout)
	defer cancel()
	if !r.ch.slots.take() {
		return []error{overloaded()}
	}
	defer r.ch.slots.give()
	cs, refused := r.commands(ctx, ds)
	errs := make([]error, 0, len(ds))
	for n, o := range r.ch.env.DoAll(ctx, cs) {
		err := r.outcome(&cs[n], o)
		errs = append(errs, err)
		if outcome, _ := OutcomeOf(err); outcome != Settled && outcome != SettledBefore {
			for range cs[n+1:] { // they come again
				r.ch.limiter.giveBack()
			}
			return errs
		}
		r.next = max(r.next, cs[n].Offset+1)
	}
	if refused != nil {
		errs = append(errs, refused)
	}
	return errs
}

// commands are those of the deliveries up to the first that a guard refuses.
func (r *Reading) commands(ctx context.Context, ds []*Delivery) (cs []fsm.Command, refused error) {
	cs = make([]fsm.Command, 0, len(ds))
	after, to := r.next, r.ch.config.Steps[0].Enqueue
	for _, d := range ds {
		if err := r.ch.limitRate(); err != nil {
			return cs, err
		}
		if err := r.ch.checkBody(d.passedOn()); err != nil {
			return cs, err
		}
		key, err := r.ch.key(d)
		if err != nil {
			return cs, err
		}
		m, err := r.ch.message(to, r.ch.newLoad(d, key))
		if err != nil {
			return cs, err
		}
		c := fsm.Command{}
		if key != "" {
			claim := r.ch.newClaim(d, key)
			if err := r.ch.adoptKey(ctx, claim); err != nil {
				return cs, err
			}
			c = *command(fsm.OpMarkAndSend, claim, r.ch.terms().Window)
		}
		c.Op, c.Name, c.Source, c.Generation, c.After, c.Offset = fsm.OpMarkAndSend, r.ch.name, r.source, r.generation, after, uint64(d.Record.Offset)
		c.Spool, c.Queue, c.DelaySeconds, c.Payload, c.Envelope = m.Spool, m.Queue, m.DelaySeconds, string(m.Body), m.Envelope
		c.Trace = fsm.ParseTraceContext(d.Header.Get("Traceparent"))
		cs = append(cs, c)
		after = c.Offset + 1
	}
	return cs, nil
}

// outcome is the error of a delivery, as that of [Channel.Deliver], or [ErrReplaced].
func (r *Reading) outcome(c *fsm.Command, o fsm.Outcome) error {
	keyed := c.WindowSeconds > 0
	switch code := o.Result.Code; {
	case o.Err != nil:
		if keyed {
			r.ch.storeFailed(o.Err)
		}
		return failed(&StepError{Err: unsentMessage(o.Err)})
	case code == fsm.CodeClaimLost, code == fsm.CodeVersionConflict:
		return ErrReplaced
	case code == fsm.CodeDocumentNotFound:
		return NotFound()
	case code == fsm.CodeOK && (!keyed || o.Result.ID == fsm.MessageID{}): // or done before
		return nil
	case code == fsm.CodeOK, code == fsm.CodeDuplicate, code == fsm.CodeClaimInFlight:
		decision, _ := decide(o.Result)
		if refusal := r.ch.refusal(decision); refusal != nil {
			return refusal
		}
		r.ch.observe(EventSettled)
		return nil
	default:
		return failed(&StepError{Err: refusedMessage(&o.Result, Message{EnqueueStep: *r.ch.config.Steps[0].Enqueue})})
	}
}
