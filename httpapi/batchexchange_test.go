package httpapi

import (
	"context"
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/internal/budget"
)

func TestEachPublishOfABatchReportsItsCopies(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s := newTopicServer(t)
		var got []*int
		for _, item := range c.items(t, do(s, "POST", testTopic+"/publish-batch", c.sends([]sentItem{
			{key: "k"}, {key: "k"}, {group: "g"}, {group: "g"},
		}), c.h...)) {
			got = append(got, item.Copies)
		}
		if want := []*int{new(2), nil, new(2), new(2)}; !reflect.DeepEqual(got, want) {
			t.Errorf("the copies are %s", encodeJSON(got))
		}
	})
}

func TestBinaryCopiesAreSentOnlyOnRequest(t *testing.T) {
	w := do(newTopicServer(t), "POST", testTopic+"/publish-batch", binarySends([]sentItem{{}}), "Content-Type", batch.BinaryType)
	if item := readBinaryItems(t, w)[0]; item.Status != 201 || item.Copies != nil {
		t.Errorf("the outcome is %+v", item)
	}
}

// ackAndSends encodes a batch whose payloads are its keys.
func (c client) ackAndSends(leases, keys []string) string {
	binary := uv([]byte{1, 11}, uint64(len(leases)))
	var items []string
	for i, lease := range leases {
		message := sentItem{payload: keys[i], key: keys[i]}
		binary = text(binary, string(text(nil, lease))+message.options()+message.bytes())
		items = append(items, fmt.Sprintf(`{"lease":%q,"payload":%[2]q,"dedupString":%[2]q}`, lease, keys[i]))
	}
	if c.name == "binary" {
		return string(binary)
	}
	return `{"items":[` + strings.Join(items, ",") + "]}"
}

func TestEachAckAndSendOfABatchIsAtomicAndRepeatable(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		wantStatus(t, do(s, "PATCH", deadQueue, `{"dedupWindowSeconds":60}`), 200)
		leases := []string{leaseOne(t, s), leaseOne(t, s), "forged", leaseOne(t, s)}
		body := c.ackAndSends(leases, []string{"a", "a", "b", "c"})
		post := func() []gotItem {
			return c.items(t, do(s, "POST", spoolURL+"/ack-and-send-batch?repeatable=true", body, append(header{headerQueue, "dead"}, c.h...)...))
		}
		first, repeat := post(), post()
		wantStatuses(t, first, 201, 409, 400, 201)
		wantStatuses(t, repeat, 200, 409, 400, 200)
		if first[1].Kind != "dedup_claimed" || first[3].ID != repeat[3].ID {
			t.Errorf("the outcomes are %+v, and then %+v", first, repeat)
		}
		wantTotals(t, s, 1, 2)
	})
}

func TestOnlyAnAckAndSendTakesALease(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	body := clients[0].ackAndSends([]string{leaseOne(t, s)}, []string{"a"})
	wantStatuses(t, readJSONItems(t, do(s, "POST", batchSendURL, body)), 400)
	wantStatuses(t, readJSONItems(t, do(s, "POST", spoolURL+"/ack-and-send-batch", `{"items":[{"payload":"x"}]}`, headerQueue, "dead")), 400)
	wantTotals(t, s, 1, 0)
}

func TestAReceiveStoresItsSettlementsFirst(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		c.send(t, s, "", sentItem{payload: "first", group: "g"}, sentItem{payload: "second", group: "g"})
		exchange := func(key, lease string, status int, settled string) string {
			t.Helper()
			w := do(s, "POST", batchReceiveURL+"?max=5&waitSeconds=0&receiveKey="+key, c.settle([]settledItem{{lease: lease, op: "ack"}}), c.h...)
			wantHeaders(t, w, status, headerSettled, settled)
			if status != 200 {
				return ""
			}
			return readJSONItems(t, w)[0].Lease
		}
		first := recv(t, s).lease
		second := exchange("a", first, 200, "true")
		if repeated := exchange("a", first, 200, "true"); repeated != second {
			t.Errorf("a repeat got the lease %s instead of %s", repeated, second)
		}
		exchange("b", "forged", 400, "")
		wantStatus(t, do(s, "POST", spoolURL+"/release", "", headerLease, second), 204)
		third := exchange("c", second, 200, "")
		wantStatus(t, do(s, "POST", batchReceiveURL+"?max=1&waitSeconds=1", c.settle([]settledItem{{lease: third, op: "ack"}}), c.h...), 400)
		wantTotals(t, s, 1, 0)
		exchange("d", third, 204, "true")
		wantTotals(t, s, 0, 0)
	})
}

func TestLargePayloadsArriveWholeAmongSmallOnes(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		payloads := []string{strings.Repeat("a", 40<<10), "b", strings.Repeat("c", 32<<10), strings.Repeat("d", 300<<10), ""}
		for _, payload := range payloads {
			c.send(t, s, "", sentItem{payload: payload})
		}
		var got []string
		for _, item := range c.receive(t, s, "?max=10") {
			got = append(got, item.Payload)
		}
		if !reflect.DeepEqual(got, payloads) {
			t.Errorf("the %d payloads differ from those that were sent", len(got))
		}
	})
}

// exchangeBroker replaces the call that has a receive and the settlements before it.
type exchangeBroker struct {
	*localBroker
	exchange func([]fsm.Command) []fsm.Outcome
}

func (b *exchangeBroker) DoAll(_ context.Context, cs []fsm.Command) []fsm.Outcome {
	return b.exchange(cs)
}

func ackAndReceive(s *Server, url, lease string) *httptest.ResponseRecorder {
	return do(s, "POST", url+"?max=1&waitSeconds=0", `{"items":[{"op":"ack","lease":"`+lease+`"}]}`)
}

func TestAReceiveFromAMissingQueueDoesNotDenyItsAck(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	missing := spoolURL + "/queues/missing/recv-batch"
	wantHeaders(t, ackAndReceive(s, missing, leaseOne(t, s)), 204, headerSettled, "true")
	wantTotals(t, s, 0, 0)
	wantStatus(t, do(s, "POST", missing+"?max=1&waitSeconds=0", ""), 404)
}

func TestAReceiveIsRefusedOnlyIfItHasSettledNothing(t *testing.T) {
	var (
		stored     = fsm.Outcome{}
		unknown    = fsm.Outcome{Err: fsm.ErrUnknown}
		notApplied = fsm.Outcome{Err: fsm.ErrNoLeader}
		stale      = fsm.Outcome{Result: fsm.Result{Code: fsm.CodeStaleToken}}
	)
	for name, c := range map[string]struct {
		ack, receive fsm.Outcome
		status       int
		settled      string
	}{
		"stored ack":      {stored, notApplied, 204, "true"},
		"unconfirmed ack": {unknown, notApplied, 204, ""},
		"unapplied ack":   {notApplied, notApplied, 503, ""},
		"stale ack":       {stale, notApplied, 503, ""},
		"unknown receive": {stored, unknown, 500, "true"},
	} {
		t.Run(name, func(t *testing.T) {
			exchange := func([]fsm.Command) []fsm.Outcome { return []fsm.Outcome{c.ack, c.receive} }
			s := newTestServer(t, &exchangeBroker{newLocalBroker(), exchange})
			newQueue(t, s, "")
			wantHeaders(t, ackAndReceive(s, batchReceiveURL, leaseOne(t, s)), c.status, headerSettled, c.settled)
		})
	}
}

func TestAReceiveWithoutMemoryForItsMessagesDoesNotDenyItsAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory = 128 << 20
		b := &exchangeBroker{localBroker: newLocalBroker()}
		s := newTestServer(t, b, withMemory(memory))
		newQueue(t, s, "")
		lease := leaseOne(t, s)
		growsWhenEscaped := strings.Repeat("\x01", int(s.maxPayloadBytes))
		wantStatus(t, do(s, "POST", testQueue+"/send", growsWhenEscaped), 201)
		other := budget.Reservation{Pool: s.responses}
		b.exchange = func(cs []fsm.Command) []fsm.Outcome {
			other.Exceed(memory, budget.Deadline{})
			return b.localBroker.DoAll(t.Context(), cs)
		}
		w := ackAndReceive(s, batchReceiveURL, lease)
		other.Set(0)
		if w.Code != 204 || w.Header().Get(headerSettled) != "true" {
			t.Errorf("the response is %d %.200s", w.Code, w.Body)
		}
	})
}
