package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// routeLog is a proxy that records the last segment of each POST's path. It calls a receive with a body "refill".
type routeLog struct {
	mu     sync.Mutex
	routes []string
}

// through returns a client whose requests wait at the proxy until hold returns.
func (l *routeLog) through(s spool, hold func(route string)) *client.Client {
	node, err := url.Parse(address)
	must(s.t, err)
	forward := httputil.NewSingleHostReverseProxy(node)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := path.Base(r.URL.Path)
		if route == "recv-batch" && r.ContentLength > 0 {
			route = "refill"
		}
		if r.Method == http.MethodPost {
			l.mu.Lock()
			l.routes = append(l.routes, route)
			l.mu.Unlock()
			hold(route)
		}
		forward.ServeHTTP(w, r)
	}))
	s.t.Cleanup(proxy.Close)
	return newClient(s.t, func(c *client.Config) {
		c.Spool = s.name
		c.Nodes = []string{proxy.URL}
	})
}

func (l *routeLog) count(route string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(l.routes), func(r string) bool { return r != route }))
}

// atOnce makes calls concurrently. No request passes before a shared one has arrived.
func atOnce(s spool, calls int, call func(c *client.Client, i int)) {
	shared := make(chan struct{})
	open := sync.OnceFunc(func() { close(shared) })
	c := new(routeLog).through(s, func(route string) {
		if strings.HasSuffix(route, "-batch") {
			open()
		}
		<-shared
	})
	var callers sync.WaitGroup
	for i := range calls {
		callers.Go(func() { call(c, i) })
	}
	callers.Wait()
}

func TestSharedAckAndSendsHaveTheirOwnResults(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{}), t.Context()
	s.create("next", client.Settings{DedupWindowSeconds: new(3600)})
	s.send(make([]client.Message, 20)...)
	leased := s.receiveBatch(20, client.ReceiveOptions{})
	_, err := s.Send(ctx, "next", client.Message{Key: "18"})
	must(t, errors.Join(err, s.Discard(ctx, leased[19].Lease)))
	s.fault(client.FaultRule{Fault: "drop", Operation: "ack_and_send_batch", When: "after", Count: 1})
	errs := make([]error, len(leased))
	atOnce(s, len(leased), func(c *client.Client, i int) {
		_, errs[i] = c.AckAndSend(ctx, leased[i].Lease, "next", client.Message{Key: strconv.Itoa(i)})
	})
	must(t, errors.Join(errs[:18]...))
	if !errors.Is(errs[18], client.DedupClaimed) || !errors.Is(errs[19], client.StaleToken) || !errors.Is(errs[19], client.Refused) {
		t.Errorf("the last two calls returned %v and %v", errs[18], errs[19])
	}
	if next, err := s.QueueCounts(ctx, "next"); err != nil || next.Stats.Total != 19 || s.stats().AckedTotal != 18 {
		t.Errorf("the queues are %+v and %+v: %v", s.stats(), next, err)
	}
}

func TestAnApplicationsSettlementsShareRequests(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	s.send(make([]client.Message, 20)...)
	leased := s.receiveBatch(20, client.ReceiveOptions{})
	errs := make([]error, len(leased))
	atOnce(s, len(leased), func(c *client.Client, i int) {
		errs[i] = c.Settle(t.Context(), client.Settle{Lease: leased[i].Lease, Op: []client.Op{client.OpAck, client.OpFail}[i%2]})
	})
	if stats := s.stats(); errors.Join(errs...) != nil || stats.AckedTotal != 10 || stats.Failed != 10 {
		t.Errorf("the queue is %+v: %v", stats, errors.Join(errs...))
	}
}

func TestSharedPublishesOfOneGroupReportTheirOwnCopies(t *testing.T) {
	t.Parallel()
	s := newTopicSpool(t)
	atOnce(s, 20, func(c *client.Client, i int) {
		m := client.Message{Group: "g", Attributes: []map[string]string{nil, paid}[i%2]}
		if sent, err := c.Publish(t.Context(), "t", m); err != nil || sent.Copies == nil || *sent.Copies != 1+i%2 {
			t.Errorf("publish %d returned %+v, %v", i, sent, err)
		}
	})
}

func TestTheJobsOfAGroupTakeOneRequestEach(t *testing.T) {
	t.Parallel()
	const jobs = 50
	s := newSpool(t, address, client.Settings{})
	s.send(slices.Repeat([]client.Message{{Group: "g"}}, jobs)...)
	var log routeLog
	c := log.through(s, func(string) {})
	handle := func(context.Context, *client.Delivery) error { return nil }
	consume(t, client.Consumer{Client: c, Queue: "q", Workers: 4, Handle: handle}, func(s client.Stats) bool { return s.AckedTotal == jobs })
	if refills, acks := log.count("refill"), log.count("ack"); refills != jobs || acks > 0 {
		t.Errorf("%d jobs took %d refills and %d acks", jobs, refills, acks)
	}
}
