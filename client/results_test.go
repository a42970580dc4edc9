package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var keepResults = client.Settings{ResultRetentionSeconds: new(3600)}

func text(payload string) client.Message { return client.Message{Payload: []byte(payload)} }

func echo(_ context.Context, d *client.Delivery) ([]byte, error) { return d.Payload, nil }

// work runs a consumer of the queue "q" until the test ends.
func (s spool) work(consumer client.Consumer) {
	consumer.Client = s.Client
	consumer.Queue = "q"
	if consumer.OnError == nil {
		consumer.OnError = func(error) {}
	}
	ended := make(chan error, 1)
	go func() { ended <- consumer.Run(s.t.Context()) }()
	s.t.Cleanup(func() {
		_ = s.DeleteQueue(context.Background(), "q", "") // This ends the long poll at once.
		<-ended
	})
}

func (s spool) submit(m client.Message) client.Ref {
	s.t.Helper()
	sent, err := s.Send(s.t.Context(), "q", m)
	must(s.t, err)
	return sent.Ref()
}

func (s spool) wantResult(ref client.Ref, want string) client.Status {
	s.t.Helper()
	status, err := s.Wait(s.t.Context(), ref)
	must(s.t, err)
	if got, err := status.Text(); got != want || err != nil {
		s.t.Errorf("the result is %.40q (%v), want %.40q", got, err, want)
	}
	return status
}

func (s spool) wantEnding(ref client.Ref, state, explanation string) client.Status {
	s.t.Helper()
	status, err := s.Wait(s.t.Context(), ref)
	e, ok := errors.AsType[*client.UnsuccessfulError](err)
	if !ok || e.Status.State != state || !strings.Contains(e.Error(), explanation) {
		s.t.Fatalf("the wait returned %+v and %v, want %s and %q", status, err, state, explanation)
	}
	if err := status.DecodeJSON(new(any)); !errors.As(err, &e) {
		s.t.Errorf("the result of a message that is %s gave %v", state, err)
	}
	return status
}

// behind returns the spool as seen through a proxy, which handles each request with intercept.
func (s spool) behind(intercept func(w http.ResponseWriter, r *http.Request, node http.Handler)) spool {
	node, err := url.Parse(s.node)
	must(s.t, err)
	forward := httputil.NewSingleHostReverseProxy(node)
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { intercept(w, r, forward) }))
	s.t.Cleanup(proxy.Close)
	s.Client = newClient(s.t, func(c *client.Config) {
		c.Spool = s.name
		c.Nodes = []string{proxy.URL}
	})
	return s
}

func TestAHandlerReturnsItsResult(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	values := map[string]any{
		"json": map[string]int{"rows": 3}, "text": "three", "binary": []byte{0xff, 0}, "nil": (*int)(nil), "empty": "",
		"channel": make(chan int), "huge": make([]byte, 1<<20+1),
	}
	s.work(client.Consumer{Workers: 4, Handle: client.WithResult(func(_ context.Context, d *client.Delivery) (any, error) {
		return values[string(d.Payload)], nil
	})})
	for name, want := range map[string]string{"json": `{"rows":3}`, "text": "three", "binary": "\xff\x00", "nil": "", "empty": ""} {
		result, _ := s.wantResult(s.submit(text(name)), want).Bytes()
		if (result == nil) != (name == "nil") {
			t.Errorf("%s became %#v", name, result)
		}
	}
	for name, reason := range map[string]string{"channel": "cannot be encoded", "huge": "limit of 1048576 bytes"} {
		if status := s.wantEnding(s.submit(text(name)), client.StateFailed, reason); status.Attempts != 1 {
			t.Errorf("%s had %d attempts", name, status.Attempts)
		}
	}
	page, err := s.Results(t.Context(), "q", client.ResultList{State: client.StateSucceeded, Limit: 4})
	if err != nil || len(page.Items) != 4 || page.Next == "" {
		t.Fatalf("%+v, %v", page, err)
	}
	if _, err := page.Items[0].Bytes(); err == nil {
		t.Error("a listing seems to have an empty result")
	}
}

func TestAQueueWithoutResultsIgnoresThem(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	status, err := s.SendAndWait(t.Context(), "q", text("x"))
	if !errors.Is(err, client.ResultsDisabled) || !errors.Is(err, client.Unknown) || status.ID == "" {
		t.Errorf("%+v, %v", status, err)
	}
	s.work(client.Consumer{Handle: client.WithResult(func(ctx context.Context, d *client.Delivery) (chan int, error) {
		if err := d.Report(ctx, 1); !errors.Is(err, client.ResultsDisabled) {
			t.Errorf("the report gave %v", err)
		}
		return make(chan int), nil
	})})
	await(t, s.Client, "q", func(s client.Stats) bool { return s.AckedTotal == 1 })
}

func TestAWorkerAcksAfterResultsAreTurnedOff(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	s.submit(text("x"))
	s.work(client.Consumer{Handle: client.WithResult(func(ctx context.Context, _ *client.Delivery) (string, error) {
		_, err := s.UpdateQueue(ctx, "q", client.Settings{ResultRetentionSeconds: new(0), Force: true})
		return "done", err
	})})
	await(t, s.Client, "q", func(s client.Stats) bool { return s.AckedTotal == 1 })
}

func TestAReportShowsProgressAndNoticesACancellation(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	ref := s.submit(client.Message{Key: "k"})
	reported, cancelled, errs := make(chan struct{}), make(chan struct{}), make(chan [3]error)
	s.work(client.Consumer{Handle: func(ctx context.Context, d *client.Delivery) error {
		first := d.Report(ctx, map[string]int{"page": 2})
		close(reported)
		<-cancelled
		errs <- [3]error{first, d.Report(context.WithoutCancel(ctx), "late"), context.Cause(ctx)}
		return ctx.Err()
	}})
	<-reported
	if status, err := s.Status(t.Context(), ref); err != nil || status.State != client.StateRunning || string(status.Progress) != `{"page":2}` {
		t.Errorf("%+v, %v", status, err)
	}
	if status, err := s.CancelMessage(t.Context(), client.Ref{Queue: "q", Key: "k"}); err != nil || status.State != client.StateCancelled {
		t.Errorf("%+v, %v", status, err)
	}
	close(cancelled)
	if got := <-errs; got != [3]error{nil, client.ErrLeaseLost, client.ErrLeaseLost} {
		t.Errorf("the handler got %v", got)
	}
	s.wantEnding(ref, client.StateCancelled, "was cancelled")
}

func TestADeliveryOfATestShowsItsReports(t *testing.T) {
	var got string
	d := &client.Delivery{OnReport: func(progress []byte) { got = string(progress) }}
	if err := d.Report(t.Context(), 50); err != nil || got != "50" {
		t.Errorf("%q, %v", got, err)
	}
}

// refusing returns the spool behind a proxy that answers with refuse while that returns true. It asks only about requests
// that carry the text.
func (s spool) refusing(carried string, refuse func(http.ResponseWriter) bool) spool {
	return s.behind(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !bytes.Contains(body, []byte(carried)) || !refuse(w) {
			node.ServeHTTP(w, r)
		}
	})
}

func TestAFullNodeCostsAReportButNoResult(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	var hasRoom atomic.Bool
	var calls, told atomic.Int32
	s.refusing("output", func(w http.ResponseWriter) bool {
		if hasRoom.Load() {
			return false
		}
		refusal(http.StatusInsufficientStorage, "node_full")(w, nil)
		return true
	}).work(client.Consumer{
		OnError: func(error) { hasRoom.Store(told.Add(1) >= 2) },
		Handle: client.WithResult(func(ctx context.Context, d *client.Delivery) (string, error) {
			calls.Add(1)
			return "output", d.Report(ctx, "output so far")
		}),
	})
	s.wantResult(s.submit(text("x")), "output")
	if calls.Load() != 1 {
		t.Errorf("the handler ran %d times", calls.Load())
	}
}

func TestAResultThatAProxyRefusesFailsItsMessage(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	s.refusing("bulky", func(w http.ResponseWriter) bool {
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		return true
	}).work(client.Consumer{Workers: 2, Handle: client.WithResult(echo)})
	refused, stored := s.submit(text("bulky")), s.submit(text("small"))
	s.wantEnding(refused, client.StateFailed, "the result is too large")
	s.wantResult(stored, "small")
}

func TestAnOutageDuringTheAckLosesNoResult(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"503", "drop"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			s := newSpool(t, address, keepResults)
			ref := s.submit(text("x"))
			s.work(client.Consumer{Handle: client.WithResult(func(ctx context.Context, d *client.Delivery) (string, error) {
				s.fault(client.FaultRule{Fault: fault, Operation: "receives", Count: 1})
				s.fault(client.FaultRule{Fault: fault, Operation: "settlements", Count: 1})
				return "done", nil
			})})
			if status := s.wantResult(ref, "done"); status.Attempts != 1 {
				t.Errorf("%+v", status)
			}
		})
	}
}

// Together, the results exceed both what a request should carry and what a response holds.
func TestLargeResultsTravelApart(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	result := bytes.Repeat([]byte("x"), 1<<20)
	var refs []client.Ref
	var running sync.WaitGroup
	for range 10 {
		refs = append(refs, s.submit(text("x")))
		running.Add(1)
	}
	s.behind(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.ContentLength > int64(len(result)) {
			t.Errorf("%s carries %d bytes", r.URL.Path, r.ContentLength)
		}
		node.ServeHTTP(w, r)
	}).work(client.Consumer{Workers: len(refs), Handle: client.WithResult(func(context.Context, *client.Delivery) ([]byte, error) {
		running.Done()
		running.Wait()
		return result, nil
	})})
	statuses, err := s.WaitAll(t.Context(), refs)
	must(t, err)
	for _, status := range statuses {
		if got, err := status.Bytes(); !bytes.Equal(got, result) {
			t.Errorf("%s has %d bytes: %v", status.ID, len(got), err)
		}
	}
}

func TestAKeyedRepeatGetsTheFirstResult(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	s.work(client.Consumer{Handle: client.WithResult(echo)})
	const key = "März" // It travels as a hash.
	for _, payload := range []string{"1", "2"} {
		status, err := s.SendAndWait(t.Context(), "q", client.Message{Key: key, Payload: []byte(payload)})
		must(t, err)
		var got int
		if err := status.DecodeJSON(&got); err != nil || got != 1 {
			t.Errorf("call %s got %d, %v", payload, got, err)
		}
	}
	s.wantResult(client.Ref{Queue: "q", Key: key}, "1")
	if _, err := s.Wait(t.Context(), client.Ref{Queue: "q", Key: "other"}); !errors.Is(err, client.MessageNotFound) {
		t.Errorf("an unknown key gave %v", err)
	}
	if _, err := s.WaitAll(t.Context(), []client.Ref{{Queue: "q", Key: key}, {ID: "999999-1"}}); !errors.Is(err, client.MessageNotFound) {
		t.Errorf("an unknown id gave %v", err)
	}
}

func TestAWaitThatEndsCanBeResumed(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	ctx, cancel := context.WithCancel(t.Context())
	aborted := make(chan struct{})
	_, err := s.behind(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if path.Base(r.URL.Path) == "wait" {
			cancel()
			defer close(aborted)
		}
		node.ServeHTTP(w, r)
	}).SendAndWait(ctx, "q", text("x"))
	ended, ok := errors.AsType[*client.WaitError](err)
	if !ok || !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	select {
	case <-aborted:
	case <-time.After(15 * time.Second):
		t.Error("the request that nobody awaits is still open")
	}
	brief, stop := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer stop()
	if _, err := s.WaitAll(brief, []client.Ref{ended.Ref}); !errors.As(err, &ended) || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	lease := s.receive("q").Lease
	must(t, s.Report(t.Context(), lease, nil))
	must(t, s.AckWithResult(t.Context(), lease, "done"))
	s.wantResult(ended.Ref, "done")
}

// The second request names the later stage by a token.
func TestAWaitKeepsTheIDOfTheFirstStage(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	s.create("next", keepResults)
	ref := s.submit(text("x"))
	first := s.receive("q")
	next, err := s.AckAndSend(t.Context(), first.Lease, "next", text("y"))
	must(t, err)
	lease := s.receive("next").Lease
	var requests atomic.Int32
	status := s.behind(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if requests.Add(1) == 1 {
			r.URL.RawQuery = "until=any&waitSeconds=0"
		} else if err := s.AckWithResult(r.Context(), lease, "done"); err != nil {
			t.Error(err)
		}
		node.ServeHTTP(w, r)
	}).wantResult(ref, "done")
	if status.ID != first.ID || status.LastID != next.ID || status.Queue != "next" {
		t.Errorf("%+v", status)
	}
	status, err = s.CancelMessage(t.Context(), ref)
	must(t, err)
	if result, err := status.Text(); result != "done" {
		t.Errorf("a late cancellation has the result %q, %v", result, err)
	}
}

func TestAWaitAsksAgainForAnUnreadableResult(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	ref := s.submit(text("x"))
	must(t, s.AckWithResult(t.Context(), s.receive("q").Lease, "done"))
	var requests atomic.Int32
	s.behind(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if requests.Add(1) > 1 {
			node.ServeHTTP(w, r)
		} else if _, err := w.Write([]byte(`{"items":[{"status":503,"kind":"result_unreadable","message":"Retry."}]}`)); err != nil {
			t.Error(err)
		}
	}).wantResult(ref, "done")
}

func TestManyWaitersShareFewRequests(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	messages := make([]client.Message, 1500)
	for i := range messages {
		messages[i] = text(fmt.Sprint(i))
	}
	sent, err := s.SendBatch(t.Context(), "q", messages)
	must(t, err)
	var open atomic.Int32
	counted := s.behind(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if n := open.Add(1); n == 150 {
			t.Errorf("%d requests are open", n)
		}
		defer open.Add(-1)
		node.ServeHTTP(w, r)
	})
	refs := make([]client.Ref, len(sent))
	var waiters sync.WaitGroup
	for i := range sent {
		refs[i] = sent[i].Ref()
		waiters.Go(func() { counted.wantResult(refs[i], fmt.Sprint(i)) })
	}
	s.work(client.Consumer{Workers: 64, Handle: client.WithResult(echo)})
	statuses, err := s.WaitAll(t.Context(), refs)
	must(t, err)
	for i, status := range statuses {
		if got, _ := status.Text(); got != fmt.Sprint(i) {
			t.Fatalf("status %d has the result %q", i, got)
		}
	}
	waiters.Wait()
}

func TestASendOnlyKeyWaitsWithItsToken(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	keys, err := httpapi.ParseKeys(strings.NewReader("producer scopes=send\n"))
	must(t, err)
	api, err := httpapi.New(httpapi.Config{Broker: sharedNode.member, Keys: keys})
	must(t, err)
	server := httptest.NewServer(api)
	defer server.Close()
	producer := s
	producer.Client = newClient(t, func(c *client.Config) {
		*c = client.Config{Nodes: []string{server.URL}, Key: "producer", Spool: s.name}
	})

	batch, err := producer.SendBatch(t.Context(), "q", []client.Message{text("x")})
	must(t, err)
	if _, err := producer.Wait(t.Context(), client.Ref{ID: batch[0].ID}); !errors.Is(err, client.Refused) {
		t.Errorf("a wait by id gave %v", err)
	}
	_, err = producer.CancelMessage(t.Context(), batch[0].Ref())
	must(t, err)
	producer.wantEnding(batch[0].Ref(), client.StateCancelled, "was cancelled")
	s.work(client.Consumer{Handle: client.WithResult(echo)})
	producer.wantResult(producer.submit(text("y")), "y")
}

func TestAnEmptyTenantDoesNotPurgeAllResults(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, keepResults)
	s.submit(client.Message{Tenant: "acme"})
	must(t, s.Ack(t.Context(), s.receive("q").Lease))
	if _, err := s.OpenJob(t.Context(), "q", client.Job{ID: "purge", Action: client.DiscardAll}); !errors.Is(err, client.Failed) {
		t.Errorf("the purge gave %v", err)
	}
}

func TestAWaitOutlastsItsLeader(t *testing.T) {
	testtier.Need(t, testtier.CI, "it waits for two elections")
	t.Parallel()
	nodes, err := startCluster(t.TempDir(), 3)
	must(t, err)
	var leader *node
	var others []string
	for _, n := range nodes {
		if leader == nil && n.member.Leads() {
			leader = n
			continue
		}
		others = append(others, n.URL)
		defer n.stop()
	}
	s := newSpool(t, others[0], keepResults)
	ref := s.submit(text("x"))
	lease := s.receive("q").Lease
	arrived := make(chan struct{})
	signal := sync.OnceFunc(func() { close(arrived) })
	waiter := s
	waiter.Client = newClient(t, func(c *client.Config) {
		c.Spool = s.name
		c.Nodes = append([]string{leader.URL}, others...)
		c.InOrder = true
		c.RetryFor = time.Millisecond // The wait must not depend on it.
		c.Transport = roundTrip(func(r *http.Request) (*http.Response, error) {
			wrote := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { signal() }}
			return http.DefaultTransport.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), wrote)))
		})
	})
	var waiting sync.WaitGroup
	waiting.Go(func() { waiter.wantResult(ref, "done") })
	<-arrived
	leader.Listener.Close()
	leader.stop()
	must(t, s.AckWithResult(t.Context(), lease, "done"))
	waiting.Wait()
}
