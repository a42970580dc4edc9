package cluster

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// confirmer verifies that this node is still the leader by asking the voters for their term. A
// voter that is still in the leader's term has not voted for a later leader. If a quorum
// responds with that term after a read has arrived, no later leader had committed anything
// before the read. This node's state is then current, once it has applied the entries that
// followers may have responded to first.
//
// One round serves all requests that arrived before it began.
type confirmer struct {
	leadership func() *leadership
	voters     func() []member.ID // returns the other voters
	link       func(member.ID) *peer.Link
	noticed    *noticedEntries
	timeout    time.Duration

	mu      sync.Mutex
	waiting []func(bool)
	running bool
}

// confirm passes the result of a leadership check to then, possibly before it returns. It never
// blocks.
func (c *confirmer) confirm(then func(leads bool)) {
	c.mu.Lock()
	c.waiting = append(c.waiting, then)
	start := !c.running
	c.running = true
	c.mu.Unlock()
	if start {
		c.round()
	}
}

// await runs a leadership check and reports whether this node is still the leader.
func (c *confirmer) await(ctx context.Context) bool {
	ch := make(chan bool, 1)
	c.confirm(func(leads bool) { ch <- leads })
	select {
	case leads := <-ch:
		return leads
	case <-ctx.Done():
		return false
	}
}

// round is one leadership check, which asks each voter for its term.
type round struct {
	c          *confirmer
	leadership *leadership
	waiting    []func(bool)
	noticed    uint64 // the entry that this node must apply first

	mu    sync.Mutex
	timer *time.Timer
	need  int // how many more voters must agree
	open  int // how many voters have not responded
	over  bool
}

func (c *confirmer) round() {
	c.mu.Lock()
	r := &round{c: c, leadership: c.leadership(), waiting: c.waiting, noticed: c.noticed.pending()}
	c.waiting = nil
	c.mu.Unlock()
	if r.leadership == nil {
		r.finish(false)
		return
	}
	voters := c.voters()
	r.need, r.open = (len(voters)+1)/2, len(voters)
	if r.need == 0 {
		r.finish(true)
		return
	}
	r.mu.Lock()
	r.timer = time.AfterFunc(c.timeout, func() { r.finish(false) })
	r.mu.Unlock()
	question := binary.BigEndian.AppendUint64(nil, r.leadership.term)
	for _, v := range voters {
		if l := c.link(v); l != nil {
			l.Request(peer.FrameConfirm, question, r.answer)
		} else {
			r.vote(false)
		}
	}
}

func (r *round) answer(f peer.Frame, err error) (last bool) {
	term, bad := decodeUint64(f.Payload)
	r.vote(err == nil && bad == nil && f.Type == peer.FrameTerm && term == r.leadership.term)
	return true
}

func (r *round) vote(yes bool) {
	r.mu.Lock()
	r.open--
	if yes {
		r.need--
	}
	won, lost := r.need <= 0, r.need > r.open
	r.mu.Unlock()
	if won || lost {
		r.finish(won)
	}
}

// finish decides the round. Only the first call has an effect.
func (r *round) finish(leads bool) {
	r.mu.Lock()
	over := r.over
	r.over = true
	if r.timer != nil {
		r.timer.Stop()
	}
	r.mu.Unlock()
	if over {
		return
	}
	if leads {
		r.c.noticed.after(r.noticed, r.respond)
	} else {
		r.respond(false)
	}
}

// respond passes the result to the round's callbacks, and starts another round if more are
// waiting.
func (r *round) respond(leads bool) {
	leads = leads && r.c.leadership() == r.leadership
	for _, then := range r.waiting {
		then(leads)
	}
	r.c.mu.Lock()
	more := len(r.c.waiting) > 0
	r.c.running = more
	r.c.mu.Unlock()
	if more {
		go r.c.round()
	}
}
