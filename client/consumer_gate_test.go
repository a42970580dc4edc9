package client

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestALastAttemptRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate
		var alone, ordinary atomic.Bool
		ctx := t.Context()
		want := func(when string, wantAlone, wantOrdinary bool) {
			t.Helper()
			if synctest.Wait(); alone.Load() != wantAlone || ordinary.Load() != wantOrdinary {
				t.Fatalf("%s, the last attempt has entered: %v, and a later one: %v", when, alone.Load(), ordinary.Load())
			}
		}
		g.enter(ctx, ctx)
		go func() { alone.Store(g.enterAlone(ctx, ctx)) }()
		synctest.Wait()
		go func() { ordinary.Store(g.enter(ctx, ctx)) }()
		want("while a handler runs", false, false)
		g.leave()
		want("after that handler", true, false)
		g.leave()
		want("before the settlement", true, false)
		g.open()
		want("after the settlement", true, true)
	})
}

func TestAHungHandlerClosesTheGateOnlyForATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate
		ctx := t.Context()
		g.enter(ctx, ctx)
		began := time.Now()
		turn, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for range 4 {
			go func() {
				if g.enterAlone(turn, ctx) {
					t.Error("a message was alone beside a running handler")
				}
			}()
		}
		synctest.Wait()
		stopping, stop := context.WithCancel(ctx)
		stop()
		if g.enter(ctx, stopping) {
			t.Error("a message of a stopping consumer passed the closed gate")
		}
		if g.enter(ctx, ctx); time.Since(began) != time.Minute {
			t.Errorf("the gate was closed for %v", time.Since(began))
		}
	})
}
