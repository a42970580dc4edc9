// Package storetest is a test suite for the guarantees that every store of deduplication keys
// ([channel.Store]) must give. The test controls the store's clock. The idea of one suite for all drivers
// comes from River's riverdrivertest.
package storetest

import (
	"errors"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// Harness holds a store in which the channels "in" and "other" exist, and controls the store's clock.
type Harness struct {
	Store   channel.Store
	Advance func(time.Duration)
	Tick    time.Duration // the precision of Advance; 0 if the clock moves only through Advance
}

const (
	window = time.Hour
	lapse  = 10 * time.Minute
)

var terms = channel.Terms{Window: window, Lapse: lapse}

// by returns an owner's claim on the key "k" in the channel "in".
func by(owner byte) channel.Claim {
	return channel.Claim{Channel: "in", Key: fsm.FingerprintOf("k"), Owner: fsm.Owner{owner}}
}

const alice, bob = 1, 2

// run drives one store.
type run struct {
	*testing.T
	Harness
}

func (r *run) claim(c channel.Claim, want channel.Verdict) time.Duration {
	r.Helper()
	got, err := r.Store.Claim(r.Context(), c, terms)
	if err != nil || got.Verdict != want {
		r.Fatalf("a claim gives %+v, %v; want verdict %d", got, err, want)
	}
	return got.RetryAfter
}

func (r *run) settle(c channel.Claim, want error) {
	r.Helper()
	if err := r.Store.Settle(r.Context(), c, window); !errors.Is(err, want) {
		r.Fatalf("a settle gives %v, want %v", err, want)
	}
}

func (r *run) release(c channel.Claim, want error) {
	r.Helper()
	if err := r.Store.Release(r.Context(), c); !errors.Is(err, want) {
		r.Fatalf("a release gives %v, want %v", err, want)
	}
}

// Run runs each test of the suite against a store that open returns.
func Run(t *testing.T, open func(t *testing.T) Harness) {
	for name, test := range suite {
		t.Run(name, func(t *testing.T) {
			h := open(t)
			h.Tick = max(h.Tick, time.Millisecond)
			test(&run{t, h})
		})
	}
}

var suite = map[string]func(r *run){
	"a claim is in flight for others until it lapses": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.Advance(lapse - r.Tick)
		if wait := r.claim(by(bob), channel.InFlight); wait <= 0 || wait > r.Tick {
			r.Errorf("retry after %v, want %v", wait, r.Tick)
		}
		r.Advance(r.Tick)
		r.claim(by(bob), channel.Claimed)
	},
	"a lookup predicts a claim and changes nothing": func(r *run) {
		store, ok := r.Store.(channel.ReadableStore)
		if !ok {
			return
		}
		lookup := func(c channel.Claim, want channel.Verdict) {
			r.Helper()
			if d, err := store.Lookup(r.Context(), c); err != nil || d.Verdict != want {
				r.Errorf("a lookup gives %+v, %v; want verdict %d", d, err, want)
			}
		}
		lookup(by(bob), channel.Claimed)
		r.claim(by(alice), channel.Claimed)
		lookup(by(alice), channel.Claimed)
		lookup(by(bob), channel.InFlight)
		r.settle(by(alice), nil)
		lookup(by(bob), channel.Duplicate)
	},
	"an owner knows its own claim": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.claim(by(alice), channel.Claimed)
	},
	"a settled key is a duplicate until a window after the settle": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.Advance(time.Second)
		r.settle(by(alice), nil)
		r.Advance(window - r.Tick)
		r.claim(by(bob), channel.Duplicate)
		r.claim(by(alice), channel.Duplicate)
		r.Advance(r.Tick)
		r.claim(by(bob), channel.Claimed)
	},
	"a repeated settle does not prolong the window": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.settle(by(alice), nil)
		r.Advance(window - r.Tick)
		r.settle(by(alice), nil)
		r.Advance(r.Tick)
		r.claim(by(bob), channel.Claimed)
	},
	"a released key is free": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.release(by(alice), nil)
		r.claim(by(bob), channel.Claimed)
	},
	"a settled key is not released": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.settle(by(alice), nil)
		r.release(by(alice), channel.ErrClaimLost)
		r.claim(by(bob), channel.Duplicate)
	},
	"an owner that lost its claim changes nothing": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.Advance(lapse)
		r.claim(by(bob), channel.Claimed)
		r.settle(by(alice), channel.ErrClaimLost)
		r.release(by(alice), channel.ErrClaimLost)
		r.claim(by(alice), channel.InFlight)
		r.settle(by(bob), nil)
		r.release(by(alice), channel.ErrClaimLost)
		r.claim(by(alice), channel.Duplicate)
	},
	"a lapsed claim that nobody took can be settled within its window": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.Advance(window - r.Tick)
		r.settle(by(alice), nil)
		r.claim(by(bob), channel.Duplicate)
	},
	"a claim is forgotten with its window": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.Advance(window)
		r.settle(by(alice), channel.ErrClaimLost)
		r.release(by(alice), channel.ErrClaimLost)
	},
	"a rejected claim learns the holder, which a settle can replace": func(r *run) {
		holder := func(want fsm.Owner) {
			r.Helper()
			if d, err := r.Store.Claim(r.Context(), by(bob), terms); err != nil || d.Holder != want {
				r.Errorf("a claim gives %+v, %v; want holder %v", d, err, want)
			}
		}
		c := by(alice)
		r.claim(c, channel.Claimed)
		holder(c.Owner)
		c.SettledAs = fsm.Owner{3, 15: 0xff}
		r.settle(c, nil)
		holder(c.SettledAs)
	},
	"keys are scoped by channel": func(r *run) {
		r.claim(by(alice), channel.Claimed)
		r.settle(by(alice), nil)
		other := by(bob)
		other.Channel = "other"
		r.claim(other, channel.Claimed)
		r.settle(other, nil)
	},
	"of claims at once one succeeds": func(r *run) {
		const n = 20
		verdicts := make(chan channel.Verdict, n)
		for i := range n {
			go func() {
				d, _ := r.Store.Claim(r.Context(), by(byte(i+1)), terms)
				verdicts <- d.Verdict
			}()
		}
		claimed := 0
		for range n {
			switch v := <-verdicts; v {
			case channel.Claimed:
				claimed++
			case channel.InFlight:
			default:
				r.Errorf("verdict %d", v)
			}
		}
		if claimed != 1 {
			r.Errorf("%d claims succeeded, want 1", claimed)
		}
	},
}
