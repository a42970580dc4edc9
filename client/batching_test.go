package client

import (
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeQueue is a fake cluster with an endless backlog, for testing a consumer in virtual time. The test
// decides when each handler returns and when each settlement request gets its response. Message n has the
// lease "n".
type fakeQueue struct {
	batched  sync.Map // the leases that have been in a batch
	t        *testing.T
	requests chan settleRequest
	reports  chan string // the leases of the deliveries that had errors

	mu       sync.Mutex
	receives []int           // how many messages each receive leased
	finished []chan struct{} // one channel per message; closing it lets that message's handler return
}

type settleRequest struct {
	node     string
	leases   []string
	statuses chan map[string]int // receives the response status for each lease; the default is 204
}

func consumeFakeQueue(t *testing.T, workers int) *fakeQueue {
	q := &fakeQueue{t: t, requests: make(chan settleRequest, 10_000), reports: make(chan string, 10_000)}
	c, err := New(Config{Nodes: []string{"http://a.invalid", "http://b.invalid"}, Transport: q})
	if err != nil {
		t.Fatal(err)
	}
	consumer := Consumer{
		Client: c, Queue: "q", Workers: workers, NoPrefetch: true,
		OnDeliveryError: func(d *Delivery, _ error) { q.reports <- d.Lease },
		Handle: func(_ context.Context, d *Delivery) error {
			n, _ := strconv.Atoi(d.Lease)
			select {
			case <-q.gate(n):
				return nil
			case <-t.Context().Done():
				return ErrSettled
			}
		},
	}
	ended := make(chan error)
	go func() { ended <- consumer.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	synctest.Wait()
	return q
}

func (q *fakeQueue) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch path.Base(r.URL.Path) {
	case "recv":
		w.Header().Set(headerID, "1-1")
		w.Header().Set(headerLease, q.lease(1)[0])
	case "recv-batch":
		if r.ContentLength > 0 { // The acks in the body are not confirmed, and so take their own route.
			w.WriteHeader(http.StatusNoContent)
			break
		}
		count, _ := strconv.Atoi(r.URL.Query().Get("max"))
		leases := q.lease(count)
		_, _ = w.Write(appendBatch(nil, batchMetadata, indexes(count), func(b []byte, i int) []byte {
			return append(appendText(append(b, 1, 1, 0, 0), leases[i]), 0, 0)
		}))
	case "ack":
		q.awaitStatuses(r, []string{r.Header.Get(headerLease)})
		w.WriteHeader(http.StatusNoContent)
	case "settle-batch":
		body, _ := io.ReadAll(r.Body)
		leases, _ := readBatch(body, batchSettles, func(s *scan) string { return string(s.text[1:]) })
		for _, lease := range leases {
			if _, isRetry := q.batched.LoadOrStore(lease, true); len(leases) == 1 && !isRetry {
				q.t.Error("a lone settlement was sent as a batch")
			}
		}
		statuses := q.awaitStatuses(r, leases)
		_, _ = w.Write(appendBatch(nil, batchOutcomes, indexes(len(leases)), func(b []byte, i int) []byte {
			if status := statuses[leases[i]]; status != 0 {
				b = append(binary.AppendUvarint(b, uint64(status)), outcomeError, 0)
				return append(appendText(b, map[int]string{http.StatusGone: string(StaleToken)}[status]), 0)
			}
			return append(binary.AppendUvarint(b, http.StatusNoContent), 0)
		}))
	}
	return w.Result(), r.Context().Err()
}

func (q *fakeQueue) lease(count int) (leases []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.receives = append(q.receives, count)
	for range count {
		leases = append(leases, strconv.Itoa(len(q.finished)))
		q.finished = append(q.finished, make(chan struct{}))
	}
	return leases
}

// awaitStatuses waits until the test responds to a request, or the request is cancelled.
func (q *fakeQueue) awaitStatuses(r *http.Request, leases []string) (statuses map[string]int) {
	request := settleRequest{r.URL.Host, leases, make(chan map[string]int, 1)}
	q.requests <- request
	select {
	case statuses = <-request.statuses:
	case <-q.t.Context().Done():
	case <-r.Context().Done():
	}
	return statuses
}

func (q *fakeQueue) gate(message int) chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.finished[message]
}

// finish lets the handlers of the messages numbered first to first+count-1 return, one after another.
func (q *fakeQueue) finish(first, count int) {
	for n := range count {
		close(q.gate(first + n))
		synctest.Wait()
	}
}

// wantRequests returns the new settlement requests, which must have these sizes.
func (q *fakeQueue) wantRequests(sizes ...int) (requests []settleRequest) {
	q.t.Helper()
	synctest.Wait()
	var got []int
	for len(q.requests) > 0 {
		r := <-q.requests
		requests, got = append(requests, r), append(got, len(r.leases))
	}
	if slices.Sort(got); !slices.Equal(got, sizes) {
		q.t.Fatalf("the requests have %v settlements, want %v", got, sizes)
	}
	return requests
}

// occupy puts the maximum number of settle requests (which carry acks, nacks and the like) in flight, so
// that the consumer must wait before it sends another. It returns those requests.
func (q *fakeQueue) occupy() []settleRequest {
	q.t.Helper()
	q.finish(0, laneTurns)
	return q.wantRequests(slices.Repeat([]int{1}, laneTurns)...)
}

func (q *fakeQueue) wantLeased(total int) {
	q.t.Helper()
	synctest.Wait()
	if len(q.finished) != total {
		q.t.Fatalf("the receives leased %v messages, want %d in total", q.receives, total)
	}
}

// The first receive asks for one message, which measures the link.
func TestOneReceiveFillsTheFreeSlots(t *testing.T) {
	for workers, want := range map[int][]int{1: {1}, 256: {1, 255}, maxBatchItems + 5: {1, 4, maxBatchItems}} {
		synctest.Test(t, func(t *testing.T) {
			if q := consumeFakeQueue(t, workers); q.receives[0] != 1 || !slices.Equal(slices.Sorted(slices.Values(q.receives)), want) {
				t.Errorf("the receives leased %v messages, want %v", q.receives, want)
			}
		})
	}
}

// The consumer receives the next message as soon as a settlement frees a worker. No virtual time passes in
// this test, which proves that no timer is involved.
func TestSlotIsFreeOnceItsMessageIsSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := consumeFakeQueue(t, 10)
		q.finish(3, 1)
		lone := q.wantRequests(1)[0]
		q.wantLeased(10)
		close(lone.statuses)
		q.wantLeased(11)
	})
}

func TestSharedSettlementsHaveTheirOwnOutcomes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const workers = 30
		q := consumeFakeQueue(t, workers)
		first := q.occupy()[0]
		q.finish(10, 10)
		q.wantRequests()
		close(first.statuses)
		shared := q.wantRequests(10)[0]
		shared.statuses <- map[string]int{"12": http.StatusGone, "17": http.StatusServiceUnavailable}
		q.wantLeased(workers + 1 + 9) // The worker whose settlement is being retried gets no new message.

		retry := q.wantRequests(1)[0]
		if retry.node == shared.node {
			t.Error("the retry went to the node that was unavailable")
		}
		close(retry.statuses)
		q.wantLeased(workers + 1 + 10)
		if retry.leases[0] != "17" || len(q.reports) != 1 || <-q.reports != "12" {
			t.Errorf("the consumer retried %v, or did not report exactly the rejected settlement", retry.leases)
		}
	})
}

func TestSlowRequestsDoNotHoldUpSettlements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiting = maxBatchItems + 2
		q := consumeFakeQueue(t, laneTurns+waiting)
		q.occupy()
		q.finish(laneTurns, waiting)
		time.Sleep(maxSharingWait)
		q.wantRequests(2, maxBatchItems)
	})
}
