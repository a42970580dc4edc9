package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

const (
	withWindow  = `{"dedupWindowSeconds":60}`
	eventsTopic = spoolURL + "/topics/events"
)

// newSubscribedServer returns a server whose queue is subscribed to eventsTopic. Both have the given settings.
func newSubscribedServer(t *testing.T, settings string) (*Server, *localBroker) {
	t.Helper()
	s, b := newDeliveryServer(t, settings)
	wantStatus(t, do(s, "PUT", eventsTopic, settings), 201)
	wantStatus(t, do(s, "PUT", eventsTopic+"/subscriptions/orders", ""), 201)
	return s, b
}

func TestAnIdempotencyKeyStoresEachMessageOnce(t *testing.T) {
	const key = headerIdempotencyKey
	for _, target := range []string{testQueue + "/send", eventsTopic + "/publish"} {
		s, b := newSubscribedServer(t, withWindow)
		first := do(s, "POST", target, "lamp", key, "k")
		wantStatus(t, first, 201)
		for _, h := range []header{
			{key, "k"}, {key, `"k"`}, {key, " k "}, {key, "k", headerDelay, "5"}, {key, "k", headerPriority, "1"},
			{key, "k", "Traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
		} {
			w := do(s, "POST", target, "lamp", h...)
			if w.Code != 200 || w.Header().Get(headerMessageID) != first.Header().Get(headerMessageID) || w.Header().Get(headerWarning) != "" {
				t.Errorf("%s: a repeat with %q got %d %v", target, h, w.Code, w.Header())
			}
		}
		others := []struct {
			payload string
			header  header
		}{
			{"chair", header{key, "k"}},
			{"", header{key, "k"}},
			{"amp", header{key, "kl"}},
			{"lamp", header{key, "K"}},
			{"lamp", header{key, strings.Repeat("é", input.MaxKeyBytes)}},
			{"lamp", header{key, "k", headerGroup, "a"}},
			{"lamp", header{key, "k", headerTenant, "a"}},
			{"lamp", header{key, "k", headerAttributes, `{"type":"paid"}`}},
			{"lamp", header{headerDedupString, "k"}},
		}
		for _, status := range []int{201, 200} {
			for _, other := range others {
				if w := do(s, "POST", target, other.payload, other.header...); w.Code != status {
					t.Errorf("%s: %q got %d, want %d", target, other, w.Code, status)
				}
			}
		}
		if total := queueStats(t, s, testQueue).Total; int(total) != 1+len(others) {
			t.Errorf("%s: the queue has %d messages", target, total)
		}
		b.nowMs += 60_000
		wantStatus(t, do(s, "POST", target, "lamp", key, "k"), 201)
	}
}

func TestAnIdempotencyKeyNeedsAWindow(t *testing.T) {
	s, _ := newSubscribedServer(t, `{"dedupWindowSeconds":0}`)
	for _, target := range []string{testQueue + "/send", eventsTopic + "/publish"} {
		wantProblem(t, do(s, "POST", target, "x", headerIdempotencyKey, "k"), 400, "dedup_disabled")
		w := do(s, "POST", target+"-batch", jsonSends([]sentItem{{}}), headerIdempotencyKey, "k")
		if item := readJSONItems(t, w)[0]; item.Kind != "dedup_disabled" {
			t.Errorf("%s-batch: %+v", target, item)
		}
	}
	if total := queueStats(t, s, testQueue).Total; total != 0 {
		t.Errorf("the queue has %d messages", total)
	}
}

func TestSpoolersKeysPrecedeAnIdempotencyKey(t *testing.T) {
	s, _ := newDeliveryServer(t, withWindow)
	hash := fsm.FingerprintOf("own")
	wantStatus(t, do(s, "POST", testQueue+"/send", "lamp", headerDedupString, "own", headerIdempotencyKey, "k"), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "chair", headerDedupHash, fmt.Sprintf("%x", hash[:]), headerIdempotencyKey, "other"), 200)
	wantStatus(t, do(s, "POST", testQueue+"/send", "lamp", headerDedupString, "second", headerIdempotencyKey, "k"), 201)
	for _, invalid := range []header{{headerIdempotencyKey, ""}, {headerIdempotencyKey, `""`}, {headerIdempotencyKey, "a", headerIdempotencyKey, "b"}} {
		wantProblem(t, do(s, "POST", testQueue+"/send", "x", invalid...), 400, "")
		wantProblem(t, do(s, "POST", batchSendURL, jsonSends([]sentItem{{}}), invalid...), 400, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "x", append(invalid, headerDedupString, "own")...), 200)
		wantStatus(t, do(s, "POST", batchSendURL, jsonSends([]sentItem{{key: "own"}}), invalid...), 200)
	}
	if total := queueStats(t, s, testQueue).Total; total != 2 {
		t.Errorf("the queue has %d messages", total)
	}
}

func TestAnIdempotencyKeyCoversTheItemsOfABatch(t *testing.T) {
	lamp, chair, desk := sentItem{payload: "lamp"}, sentItem{payload: "chair"}, sentItem{payload: "desk"}
	grouped := sentItem{payload: "lamp", group: "g"}
	whole := []sentItem{lamp, chair, chair, grouped, grouped, desk, {payload: "desk", key: "own"}}
	eachEncoding(t, func(t *testing.T, c client) {
		for _, target := range []string{testQueue + "/send", eventsTopic + "/publish"} {
			s, _ := newSubscribedServer(t, withWindow)
			for _, step := range []struct {
				name, key string
				items     []sentItem
				want      []int
			}{
				{"the first attempt", "k", whole, []int{201, 201, 201, 201, 201, 201, 201}},
				{"a repeat", "k", whole, []int{200, 200, 200, 200, 200, 200, 200}},
				{"a repeat of some items", "k", []sentItem{desk, chair, chair}, []int{200, 200, 200}},
				{"one of two equal items, which may be the one that failed", "k", []sentItem{chair}, []int{201}},
				{"a new item", "k", []sentItem{{payload: "sofa"}, lamp}, []int{201, 200}},
				{"another key", "other", whole, []int{201, 201, 201, 201, 201, 201, 200}},
			} {
				var got []int
				for _, item := range c.items(t, do(s, "POST", target+"-batch", c.sends(step.items), append(header{headerIdempotencyKey, step.key}, c.h...)...)) {
					got = append(got, item.Status)
				}
				if !slices.Equal(got, step.want) {
					t.Errorf("%s: %s got %v, want %v", target, step.name, got, step.want)
				}
			}
			wantStatus(t, do(s, "POST", target, "lamp", headerIdempotencyKey, "k"), 200)
		}
	})
}

func TestAnIdempotencyKeyCoversTheMessageOfAnAckAndSend(t *testing.T) {
	s, _ := newDeliveryServer(t, withWindow)
	for _, status := range []int{201, 409} {
		wantStatus(t, do(s, "POST", deadQueue+"/send", "input"), 201)
		lease := do(s, "POST", deadQueue+"/recv", "").Header().Get(headerLease)
		wantStatus(t, do(s, "POST", spoolURL+"/ack-and-send", "output", headerLease, lease, headerQueue, "orders", headerIdempotencyKey, "k"), status)
	}
}

// A retry can reach a node of another release, which must recognize it.
func TestTheKeyOfAnIdempotentSendNeverChanges(t *testing.T) {
	s, _ := newDeliveryServer(t, withWindow)
	wantStatus(t, do(s, "POST", testQueue+"/send", "lamp", headerIdempotencyKey, "k", headerGroup, "g"), 201)
	wantStatus(t, do(s, "POST", testQueue+"/send", "", headerDedupHash, "4002bdc9ff9cd43906c9a31b6120e40b"), 200)
}
