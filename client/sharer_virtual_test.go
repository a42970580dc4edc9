package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// heldLane is a sharer whose turns are all taken, so that further settlements gather. Their requests go to a [fakeQueue].
type heldLane struct {
	*sharer[Settle]
	*fakeQueue
	c     *Client
	turns []share
}

func newHeldLane(t *testing.T) *heldLane {
	l := &heldLane{sharer: new(sharer[Settle]), fakeQueue: &fakeQueue{t: t, requests: make(chan settleRequest, 10)}}
	l.c, _ = New(Config{Nodes: []string{"http://a.invalid"}, Transport: l.fakeQueue})
	for range laneTurns {
		l.turns = append(l.turns, <-l.ack(t.Context(), "first"))
	}
	return l
}

func (l *heldLane) ack(ctx context.Context, lease string) <-chan share {
	result := make(chan share, 1)
	go func() {
		result <- l.share(ctx, l.c, operation[Settle]{item: Settle{Op: OpAck, Lease: lease}, batch: l.c.settleBatch})
	}()
	synctest.Wait()
	return result
}

func (l *heldLane) endTurns() {
	for _, turn := range l.turns {
		turn.endTurn()
	}
}

func TestACallerThatGivesUpAffectsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHeldLane(t)
		early, leaveEarly := context.WithCancel(t.Context())
		late, leaveLate := context.WithCancel(t.Context())
		withdrawn, abandoned, patient := l.ack(early, "early"), l.ack(late, "late"), l.ack(t.Context(), "patient")

		leaveEarly()
		if err := (<-withdrawn).outcome.err; !errors.Is(err, Failed) {
			t.Errorf("an operation that was never sent got %+v", err)
		}
		l.endTurns()
		request := l.wantRequests(2)[0]
		if !slices.Equal(request.leases, []string{"late", "patient"}) {
			t.Errorf("the request has %v", request.leases)
		}
		leaveLate()
		if err := (<-abandoned).outcome.err; !errors.Is(err, Unknown) {
			t.Errorf("an operation in flight got %+v", err)
		}
		close(request.statuses)
		if result := <-patient; !result.succeeded() {
			t.Errorf("the remaining operation got %+v", result)
		}
		if synctest.Wait(); len(l.lanes) != 0 {
			t.Error("an idle lane was kept")
		}
	})
}

// hangingNode responds to no request, and reports the host of each.
type hangingNode chan string

func (n hangingNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n <- r.URL.Host
	<-r.Context().Done()
	return nil, errors.Join(r.Context().Err(), io.ErrUnexpectedEOF)
}

func TestCallersWithShortDeadlinesLeaveASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, hosts := newHeldLane(t), make(hangingNode, 10)
		l.c, _ = New(Config{Nodes: []string{"http://a.invalid", "http://b.invalid"}, InOrder: true, Transport: hosts})
		defer l.endTurns()
		for _, want := range []string{"a.invalid", "b.invalid"} {
			ctx, cancel := context.WithTimeout(t.Context(), DefaultTimeout/10)
			one, other := l.ack(ctx, "one"), l.ack(ctx, "other")
			<-one
			<-other
			cancel()
			if got := <-hosts; got != want {
				t.Errorf("the request went to %s, want %s", got, want)
			}
		}
	})
}

func TestAnOldTicketIsRenewedAndOutlastsARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sessions
		want := func(when, ticket string, ask bool) {
			t.Helper()
			if got, asks := s.current(); got != ticket || asks != ask {
				t.Errorf("%s, the ticket is %q, and asking is %v", when, got, asks)
			}
		}
		s.setTicket("first")
		want("at once", "first", false)
		time.Sleep(ticketLife)
		want("after a rest", "first", true)
		s.setTicket("")
		want("after a refusal", "first", false)
		time.Sleep(ticketPause)
		want("after the pause", "first", true)
	})
}

func TestAMemberThatLeavesBetweenAttemptsIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHeldLane(t)
		ctx, leave := context.WithCancel(t.Context())
		done, leaving, patient := l.ack(t.Context(), "done"), l.ack(ctx, "leaving"), l.ack(t.Context(), "patient")
		l.ack(t.Context(), "other")
		l.endTurns()
		const busy = http.StatusTooManyRequests
		l.wantRequests(4)[0].statuses <- map[string]int{"leaving": busy, "patient": busy, "other": busy}
		synctest.Wait()
		if len(done) == 0 || len(l.lanes) != 0 {
			t.Error("the retry holds up a member that is done, or keeps its turn without an outage")
		}
		leave()
		if outcome := (<-leaving).outcome; outcome.unknown || !errors.Is(outcome.err, Refused) {
			t.Errorf("a refused operation got %+v", outcome)
		}
		time.Sleep(maxPause)
		second := l.wantRequests(2)[0]
		close(second.statuses)
		if result := <-patient; !result.succeeded() || !slices.Equal(second.leases, []string{"patient", "other"}) {
			t.Errorf("the retry had %v, and gave %+v", second.leases, result)
		}
	})
}
