package propose

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// ConfirmerConfig holds what a [Confirmer] needs from its node.
type ConfirmerConfig struct {
	Leadership func() *raftview.Leadership // see [raftview.View.CurrentLeadership]
	Voters     func() []member.ID          // returns the other voters
	Link       func(member.ID) *peer.Link  // returns nil for an unreachable member
	Noticed    *Noticed
	Timeout    time.Duration // the timeout for one round of asking the voters for their term
}

// Confirmer verifies that this node is still the leader by asking the voters for their term. A voter that
// is still in the leader's term has not voted for a later leader. So if a quorum reports that term after a
// read has arrived, no later leader can have committed anything before the read.
//
// A follower may apply an entry and respond to its client before the leader has applied it (see
// [Noticed]). A later read on the leader must see that entry, so the check also waits until this node has
// applied every entry that a follower may already have applied.
//
// One round of checks serves all requests that arrived before the round began.
type Confirmer struct {
	cfg ConfirmerConfig

	mu      sync.Mutex
	waiting []func(bool)
	running bool
}

// NewConfirmer returns a confirmer.
func NewConfirmer(cfg ConfirmerConfig) *Confirmer { return &Confirmer{cfg: cfg} }

// Confirm starts a leadership check and passes the result to the callback. It never blocks, but may run
// the callback before it returns.
func (c *Confirmer) Confirm(then func(leads bool)) {
	c.mu.Lock()
	c.waiting = append(c.waiting, then)
	start := !c.running
	c.running = true
	c.mu.Unlock()
	if start {
		c.round()
	}
}

// Await runs a leadership check and reports whether this node is still the leader.
func (c *Confirmer) Await(ctx context.Context) bool {
	ch := make(chan bool, 1)
	c.Confirm(func(leads bool) { ch <- leads })
	select {
	case leads := <-ch:
		return leads
	case <-ctx.Done():
		return false
	}
}

// round is one leadership check, which asks each voter for its term.
type round struct {
	c          *Confirmer
	leadership *raftview.Leadership
	waiting    []func(bool)
	// noticed is the last index that a follower may have applied, and reported to a client, before the leader.
	// This node must apply that index before the leadership check succeeds; see [Noticed].
	noticed uint64

	mu    sync.Mutex
	timer *time.Timer
	need  int // how many more voters must agree
	open  int // how many voters have not responded
	over  bool
}

func (c *Confirmer) round() {
	c.mu.Lock()
	r := &round{c: c, leadership: c.cfg.Leadership(), waiting: c.waiting, noticed: c.cfg.Noticed.Pending()}
	c.waiting = nil
	c.mu.Unlock()
	if r.leadership == nil {
		r.finish(false)
		return
	}
	voters := c.cfg.Voters()
	r.need, r.open = (len(voters)+1)/2, len(voters)
	if r.need == 0 {
		r.finish(true)
		return
	}
	r.mu.Lock()
	r.timer = time.AfterFunc(c.cfg.Timeout, func() { r.finish(false) })
	r.mu.Unlock()
	request := binary.BigEndian.AppendUint64(nil, r.leadership.Term)
	for _, v := range voters {
		if l := c.cfg.Link(v); l != nil {
			l.Request(peer.FrameConfirm, request, r.onResponse)
		} else {
			r.vote(false)
		}
	}
}

func (r *round) onResponse(f peer.Frame, err error) (last bool) {
	term, bad := decodeUint64(f.Payload)
	r.vote(err == nil && bad == nil && f.Type == peer.FrameTerm && term == r.leadership.Term)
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

// finish ends a round of asking the voters whether this node is still the leader. The argument leads says
// whether a quorum confirmed that. Only the first call has an effect.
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
		r.c.cfg.Noticed.after(r.noticed, r.respond)
	} else {
		r.respond(false)
	}
}

// respond passes the result to the round's callbacks. It starts another round if further callbacks have
// arrived during this one.
func (r *round) respond(leads bool) {
	leads = leads && r.c.cfg.Leadership() == r.leadership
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
