package client

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAGuardedMessageRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate
		var alone, ordinary atomic.Bool
		var open func()
		ctx := t.Context()
		want := func(when string, wantAlone, wantOrdinary bool) {
			t.Helper()
			if synctest.Wait(); alone.Load() != wantAlone || ordinary.Load() != wantOrdinary {
				t.Fatalf("%s, the guarded message has entered: %v, and a later one: %v", when, alone.Load(), ordinary.Load())
			}
		}
		g.enter(ctx, ctx)
		go func() {
			open, _ = g.enterAlone(ctx, ctx)
			alone.Store(true)
		}()
		synctest.Wait()
		go func() { ordinary.Store(g.enter(ctx, ctx)) }()
		want("while a handler runs", false, false)
		g.leave()
		want("after that handler", true, false)
		g.leave()
		want("before the settlement", true, false)
		open()
		want("after the settlement", true, true)
	})
}

func TestAHungHandlerClosesTheGateOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate
		ctx, began := t.Context(), time.Now()
		g.enter(ctx, ctx)
		open, _ := g.enterAlone(ctx, ctx)
		defer open()
		stopping, stop := context.WithCancel(ctx)
		stop()
		if g.enter(ctx, stopping) {
			t.Error("a message of a stopping consumer passed the closed gate")
		}
		if g.enter(ctx, ctx); time.Since(began) != aloneFor+aloneInHaste {
			t.Errorf("the gate was closed for %v", time.Since(began))
		}
	})
}

func TestLongLastAttemptsDoNotAddUpToAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate
		ctx := t.Context()
		closedFor := func(attempts int) time.Duration {
			began := time.Now()
			for range attempts {
				g.enterAlone(ctx, ctx)
			}
			g.enter(ctx, ctx)
			return time.Since(began)
		}
		if got := closedFor(4); got != aloneFor+3*2*aloneInHaste {
			t.Errorf("four long attempts closed the gate for %v", got)
		}
		time.Sleep(hasteLasts)
		if got := closedFor(1); got != aloneFor+aloneInHaste {
			t.Errorf("much later, one closed it for %v", got)
		}
	})
}
