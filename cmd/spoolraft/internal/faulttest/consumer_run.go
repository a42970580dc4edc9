package faulttest

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// consumerRun is a case in progress.
type consumerRun struct {
	supervisor
	unsent, sent []string
	began        time.Time
	attempts     int  // how many timings the case has sampled
	hits         int  // how often its fault struck
	lacksEffects bool // whether a line had no effect at the end of awaitEffects
}

func (t *Consumer) runCase(ctx context.Context, c consumerCase, lines []string) (Result, error) {
	if c.name == caseStop && runtime.GOOS == "windows" {
		return leftOut(c.name, "Windows has no SIGTERM."), nil
	}
	r := &consumerRun{supervisor: supervisor{Consumer: t, events: make(chan *event), restarts: func(error) bool { return true }}, unsent: lines, began: time.Now()}
	output := &outputTail{forward: t.Output}
	pipe, closePipe, err := pipeTo(output)
	if err != nil {
		return Result{}, err
	}
	r.stdout = pipe
	r.stderr = output
	stop := sync.OnceFunc(func() {
		r.killAll()
		closePipe()
	})
	defer stop()
	if err := r.start(ctx, 0); err != nil {
		return Result{}, err
	}
	ending := c.run(r, ctx)
	if ending == nil {
		ending = r.awaitEffects(ctx, r.grace())
	}
	if ending == nil { // A repeated effect may come after its ack.
		ending = r.passFor(ctx, r.effectTime)
	}
	if ending != nil && ending != errStalled && ending != errExited {
		return Result{}, ending
	}
	if ending == errStalled {
		r.complaint = cmp.Or(r.complaint, r.instances[0].complaint())
	}
	stop()
	effects, err := t.effectsOf(ctx, r.sent)
	if err != nil && ending == nil { // Otherwise the consumer's failure may be the cause.
		return Result{}, err
	}
	result := c.judge(r, effects, ending)
	result.keepOutput(output)
	result.took(time.Since(r.began))
	return result, t.emptyQueue(ctx)
}

// send sends the case's next n lines in one batch.
func (r *consumerRun) send(ctx context.Context, n int) error {
	var messages []client.Message
	for _, line := range r.unsent[:n] {
		m := r.messages[line]
		m.Key = client.NewKey()
		messages = append(messages, m)
	}
	r.sent, r.unsent = append(r.sent, r.unsent[:n]...), r.unsent[n:]
	results, err := r.cluster.admin.SendBatch(ctx, r.queue, messages)
	for _, result := range results {
		err = cmp.Or(err, result.Err)
	}
	return err
}

// offer sends n lines, and returns the first delivery before the consumer has it.
func (r *consumerRun) offer(ctx context.Context, n int) (*event, error) {
	if err := r.send(ctx, n); err != nil {
		return nil, err
	}
	for until := time.Now().Add(r.HangAfter); time.Now().Before(until); {
		if e, err := r.catch(ctx, delivery, r.grace()); e != nil || err != nil {
			return e, err
		}
		if err := r.endWaits(ctx); err != nil { // The long poll of a dead process may have taken the message.
			return nil, err
		}
	}
	return nil, errStalled
}

// handle gives n lines to the consumer, and lets it work until it acks or the limit is reached. It returns the
// ack before the cluster has it, or nil.
func (r *consumerRun) handle(ctx context.Context, n int, limit time.Duration) (*event, error) {
	offered, err := r.offer(ctx, n)
	if err != nil {
		return nil, err
	}
	delivered := time.Now()
	offered.complete()
	acked, err := r.catch(ctx, ack, limit)
	if acked != nil {
		r.ackTimes = append(r.ackTimes, max(0, acked.at.Sub(delivered)))
	}
	return acked, err
}

// handleToAck is like handle, for a consumer that must finish one line.
func (r *consumerRun) handleToAck(ctx context.Context) (*event, error) {
	acked, err := r.handle(ctx, 1, r.HangAfter)
	if acked == nil {
		return nil, cmp.Or(err, errStalled)
	}
	return acked, nil
}

// drain lets the consumer work until the queue has nothing more to deliver. A message that it leaves alone
// returns early, after a time that grows so that a slow handler can finish.
func (r *consumerRun) drain(ctx context.Context) error {
	began, patience := time.Now(), r.grace()
	for time.Since(began) < r.HangAfter {
		e, err := r.catch(ctx, ack, settlePause)
		if err != nil {
			return err
		}
		if e != nil {
			e.complete()
		}
		messages, err := r.listQueue(ctx)
		if !slices.ContainsFunc(messages, func(m client.MessageInfo) bool { return m.State != stateFailed }) {
			return err
		}
		if time.Since(began) > patience {
			patience += min(patience, max(r.grace(), r.HangAfter/4))
			if err := r.endWaits(ctx); err != nil {
				return err
			}
		}
	}
	return errStalled
}

// replace kills the consumer, and lets a new process finish its work.
func (r *consumerRun) replace(ctx context.Context) error {
	r.kill(0)
	if err := r.expireLeases(ctx); err != nil {
		return err
	}
	if err := r.start(ctx, 0); err != nil {
		return err
	}
	return r.drain(ctx)
}

// awaitEffects lets the consumer work until each sent line has an effect, or the limit is reached.
func (r *consumerRun) awaitEffects(ctx context.Context, limit time.Duration) error {
	for until := time.Now().Add(limit); ; {
		// The command may fail while the consumer has its database locked. It must succeed at the end of the case.
		effects, _ := r.effectsOf(ctx, r.sent)
		if r.lacksEffects = len(distinct(effects.lines)) < len(r.sent); !r.lacksEffects || time.Now().After(until) {
			return nil
		}
		if err := r.passFor(ctx, progressPause); err != nil {
			return err
		}
	}
}

// samplesMore reports whether a case that samples timings has lines and time for another attempt.
func (r *consumerRun) samplesMore(budget time.Duration) bool {
	const enoughHits = 5
	return len(r.unsent) > 0 && (r.hits < enoughHits || time.Since(r.began) < budget)
}

// fraction returns how far into the handler the next attempt strikes. Steps of the golden ratio cover the
// handler evenly after any number of attempts.
func (r *consumerRun) fraction() float64 {
	first := rand.New(rand.NewPCG(uint64(r.Seed), 0)).Float64()
	return math.Mod(first+float64(r.attempts)*math.Phi, 1)
}
