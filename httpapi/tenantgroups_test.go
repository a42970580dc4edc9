package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestTenantsHaveTheirOwnGroups(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	for _, tenant := range []string{"a", "a", "b"} {
		wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerTenant, tenant, headerGroup, "g"), 201)
	}
	wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerGroup, "g"), 201)
	for query, want := range map[string]int{"tenant=a&group=g": 2, "tenant=b&group=g": 1, "tenant=c&group=g": 0, "group=g": 1, "tenant=a": 2} {
		if got := decode[page[messageJSON]](t, do(s, "GET", testQueue+"/messages?"+query, "")).Items; len(got) != want {
			t.Errorf("%s lists %d messages, want %d", query, len(got), want)
		}
	}
	for _, tenant := range []string{"a", "b", ""} {
		wantHeaders(t, do(s, "POST", testQueue+"/recv", ""), 200, headerTenant, tenant, headerGroup, "g")
	}
	wantStatus(t, do(s, "POST", testQueue+"/recv?waitSeconds=0", ""), 204)
}

func TestARejectedItemStopsOnlyItsTenantsGroup(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		got := c.send(t, s, "",
			sentItem{payload: "1", tenant: "a", group: "g"}, sentItem{tenant: "a", group: "g", delay: fsm.MaxDelaySeconds + 1},
			sentItem{payload: "2", tenant: "b", group: "g"}, sentItem{tenant: "a", group: "g"},
			sentItem{payload: "3", group: "g"}, sentItem{payload: "4", tenant: "b", group: "g"})
		wantStatuses(t, got, 201, 400, 201, 409, 201, 201)
		var received []string
		for _, d := range c.receive(t, s, "?max=10&perGroup=10") {
			received = append(received, fmt.Sprint(d.Payload, d.Tenant, d.Group))
		}
		if want := []string{"1ag", "2bg", "4bg", "3g"}; !slices.Equal(received, want) {
			t.Errorf("received %q, want %q", received, want)
		}
	})
}

// The MessageGroupId is the tenant in a standard queue, and the group in a FIFO queue.
func TestSQSReportsOneNameOfAMessageWithBoth(t *testing.T) {
	r := newSQSRig(t)
	envelope, _ := fsm.NewEnvelope("invoice", nil)
	envelope, _ = envelope.WithTenant("acme")
	for queue, want := range map[string]string{"q": "acme", "q:fifo": "invoice"} {
		r.broker.apply(fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: queue, Payload: "x", Envelope: envelope})
		request := fmt.Sprintf(`"QueueUrl":%q,"AttributeNames":["All"]`, strings.Replace(queue, ":", ".", 1))
		if got := r.ok("ReceiveMessage", request).Messages[0].Attributes["MessageGroupId"]; got != want {
			t.Errorf("the queue %s reports %q, want %q", queue, got, want)
		}
	}
}
