package channel

import (
	"context"
	"errors"

	"github.com/spoolraft/spoolraft/fsm"
)

// ErrReplaced means that a [Reading] may no longer read its source, because another node has taken
// the source over, or because the channel has a new configuration.
var ErrReplaced = errors.New("another node has taken over the partition")

// Reading is this node's exclusive cursor in a source of records, such as a Kafka partition. The log entry
// that stores a record's message also stores the position in the source. Each record is therefore stored
// only once, even if this node or another node reads it again. A Reading is not safe for concurrent use.
type Reading struct {
	ch         *Channel
	source     fsm.Fingerprint
	generation uint64
	next       uint64 // the offset after the last processed record
}

// ReadsOnce reports whether the channel can store each record of a source, such as a Kafka partition,
// exactly once (see [Reading]). That requires all effects of a record to fit in one log entry. The
// channel's workflow must therefore consist of a single enqueue step. The channel must also either keep
// its deduplication keys in a [ReplicatedStore] or have no deduplication.
func (ch *Channel) ReadsOnce() bool {
	_, beside := ch.store.(*ReplicatedStore)
	return ch.onlyEnqueues() && (beside || ch.config.Deduplication == nil)
}

// Read makes this node the only reader of a source of records, such as a Kafka partition, and returns a
// cursor at the stored read position.
func (ch *Channel) Read(ctx context.Context, source fsm.Fingerprint) (*Reading, error) {
	r := &Reading{ch: ch, source: source}
	result, err := r.move(ctx, fsm.Command{})
	r.generation, r.next = result.Version, result.Max
	return r, err
}

// Next returns the offset of the first unprocessed record.
func (r *Reading) Next() int64 { return int64(r.next) }

// MoveTo stores offset in the Raft log as the position at which reading of the source continues. The
// offset may lie before records that were already processed.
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

// Deliver is like [Channel.Deliver] for a batch of consecutive records. It stops at the first record that
// is not processed. It returns one result for each record up to and including that record.
func (r *Reading) Deliver(ctx context.Context, ds []*Delivery) []error {
	ctx, cancel := context.WithTimeout(ctx, r.ch.config.Timeout)
	defer cancel()
	if !r.ch.slots.take() {
		return []error{overloaded()}
	}
	defer r.ch.slots.give()
	cs, refused := r.commands(ctx, ds)
	errs := make([]error, 0, len(ds))
	batch := new(load) // Each record is a delivery of its own, so none may go on under a replaced configuration.
	for n, o := range r.ch.env.DoAll(r.ch.newPass(batch, nil).in(ctx), cs) {
		err := batch.refusalIfWithdrawn(r.outcome(&cs[n], o))
		errs = append(errs, err)
		if outcome, _ := OutcomeOf(err); outcome != Settled && outcome != SettledBefore {
			for range cs[n+1:] { // refund the rate limit tokens of the remaining records, which will be delivered again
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

// commands converts deliveries to commands, in order, until a check such as the rate limit or the body
// limit rejects a delivery. It returns the commands so far, and the rejection if there was one.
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
		m.fill(&c)
		c.Trace = fsm.ParseTraceContext(d.Header.Get("Traceparent"))
		cs = append(cs, c)
		after = c.Offset + 1
	}
	return cs, nil
}

// outcome converts a command's outcome to the error that [Channel.Deliver] would return, or to
// [ErrReplaced].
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
	// The command succeeded without a duplicate check, so there is no deduplication result to examine. Either
	// the record has no key, or the channel's stored read position was already past the record. The state
	// machine reports the latter by returning no message ID.
	case code == fsm.CodeOK && (!keyed || o.Result.ID == fsm.MessageID{}):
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
