package client_test

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// spool is a client for a test's own spool (a namespace of queues), which contains the queue "q". Faults
// that the test injects into that spool affect no other test.
type spool struct {
	*client.Client
	t          *testing.T
	node, name string
}

func newSpool(t *testing.T, node string, settings client.Settings) spool {
	t.Helper()
	s := spool{t: t, node: node, name: strings.ReplaceAll(t.Name(), "/", ":")}
	s.Client = newClient(t, func(c *client.Config) { c.Nodes, c.Spool = []string{node}, s.name })
	_, err := s.CreateSpool(t.Context(), s.name, client.SpoolSettings{})
	must(t, err)
	s.create("q", settings)
	return s
}

func (s spool) create(queue string, settings client.Settings) {
	s.t.Helper()
	settings.DedupWindowSeconds = new(3600)
	_, err := s.CreateQueue(s.t.Context(), queue, settings)
	must(s.t, err)
}

func (s spool) send(messages ...client.Message) {
	s.t.Helper()
	_, err := s.SendBatch(s.t.Context(), "q", messages)
	must(s.t, err)
}

func (s spool) receive(queue string) *client.Delivery {
	s.t.Helper()
	d, err := s.Receive(s.t.Context(), queue, time.Minute)
	if err != nil || d == nil {
		s.t.Fatalf("received %+v, %v", d, err)
	}
	return d
}

func (s spool) receiveBatch(want int, o client.ReceiveOptions) []*client.Delivery {
	s.t.Helper()
	all, err := s.ReceiveBatchWith(s.t.Context(), "q", 1000, o)
	if err != nil || len(all) != want {
		s.t.Fatalf("received %d messages, want %d: %v", len(all), want, err)
	}
	return all
}

func (s spool) fault(rule client.FaultRule) {
	s.t.Helper()
	rule.Spool = s.name
	fault(s.t, s.Client, rule)
}

func (s spool) stats() client.Counts {
	s.t.Helper()
	q, err := s.QueueCounts(s.t.Context(), "q")
	must(s.t, err)
	return q.Stats
}

func (s spool) messages() []client.MessageInfo {
	s.t.Helper()
	page, err := s.Messages(s.t.Context(), "q", client.MessageList{Handles: true})
	must(s.t, err)
	return page.Items
}

// postJSON makes a request in the JSON batch format, which the client itself does not use.
func (s spool) postJSON(path string, request, response any) {
	s.t.Helper()
	body := ""
	if request != nil {
		text, err := json.Marshal(map[string]any{"items": []any{request}})
		must(s.t, err)
		body = string(text)
	}
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.node+"/v1/spools/"+s.name+path, strings.NewReader(body))
	must(s.t, err)
	req.Header.Set("Authorization", "Bearer test")
	res, err := http.DefaultClient.Do(req)
	must(s.t, err)
	defer res.Body.Close()
	must(s.t, json.NewDecoder(res.Body).Decode(&struct{ Items []any }{[]any{response}}))
}

// Every way of reading a message returns the same metadata, no matter how it was sent and
// nacked.
func TestMetadataInEveryFormat(t *testing.T) {
	t.Parallel()
	const group, reason = "customer/7+%", "100% é+\n\"done\""
	for size, attributes := range map[string]map[string]string{
		"small": {"ténant": "a\"c<me>\x7f\U0001f4a1", "empty": ""},
		"large": {"text": strings.Repeat("é", 2000)},
	} {
		m := client.Message{Payload: []byte("x"), Attributes: attributes, Group: group}
		nack := func(s spool) client.Settle {
			return client.Settle{Lease: s.receive("q").Lease, Op: client.OpNack, Reason: reason}
		}
		for format, write := range map[string]func(spool){
			"headers": func(s spool) {
				_, err := s.Send(s.t.Context(), "q", m)
				must(s.t, err)
				must(s.t, s.Settle(s.t.Context(), nack(s)))
			},
			"binary": func(s spool) {
				s.send(m)
				_, err := s.SettleBatch(s.t.Context(), []client.Settle{nack(s)})
				must(s.t, err)
			},
			"json": func(s spool) {
				s.postJSON("/queues/q/send-batch", map[string]any{"payload": "x", "attributes": attributes, "group": group}, nil)
				s.postJSON("/settle-batch", map[string]any{"lease": nack(s).Lease, "op": "nack", "reason": reason}, nil)
			},
		} {
			t.Run(size+"/"+format, func(t *testing.T) {
				s := newSpool(t, address, client.Settings{})
				write(s)
				for read, receive := range map[string]func() *client.Delivery{
					"headers": func() *client.Delivery { return s.receive("q") },
					"binary":  func() *client.Delivery { return s.receiveBatch(1, client.ReceiveOptions{})[0] },
					"json": func() *client.Delivery {
						var item struct {
							client.Delivery
							Payload string
						}
						s.postJSON("/queues/q/recv-batch?max=1", nil, &item)
						item.Delivery.Payload = []byte(item.Payload)
						return &item.Delivery
					},
				} {
					d, want := receive(), client.Metadata{Attributes: attributes, Group: group, Reason: reason}
					if !reflect.DeepEqual(d.Metadata, want) || string(d.Payload) != "x" || d.Retries != 1 || d.CreatedAt.IsZero() {
						t.Errorf("read as %s: %+v", read, d)
					}
					must(t, s.Release(t.Context(), d.Lease, 0))
				}
				seen, err := s.Inspect(t.Context(), s.messages()[0].Handle)
				if err != nil || seen.Reason != reason || seen.AttributesOmitted == maps.Equal(seen.Attributes, attributes) {
					t.Errorf("inspected %+v, %v", seen, err)
				}
			})
		}
	}
}

func TestDeadLettersAndRedrive(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{}), t.Context()
	s.create("dead", client.Settings{})
	backoff := client.RetryBackoff{InitialSeconds: 5, MaxSeconds: 60}
	q, err := s.UpdateQueue(ctx, "q", client.Settings{DeadLetterQueue: new("dead"), RetryBackoff: &backoff, UnlimitedRetries: new(true)})
	if err != nil || q.Settings.DeadLetterQueue != "dead" || q.Settings.RetryBackoff != backoff || !q.Settings.UnlimitedRetries {
		t.Fatalf("the queue is %+v, %v", q, err)
	}
	s.send(client.Message{Payload: []byte("x")})
	first := s.receive("q")
	must(t, s.Settle(ctx, client.Settle{Lease: first.Lease, Op: client.OpFail, Reason: "x" + strings.Repeat("é", 10_000)}))
	dead := s.receive("dead")
	if from := dead.MovedFrom; from.Queue != "q" || from.ID != first.ID || from.Reason != "x"+strings.Repeat("é", 127) || !from.CreatedAt.Equal(first.CreatedAt) {
		t.Errorf("moved from %+v", from)
	}
	must(t, s.Release(ctx, dead.Lease, 0))
	batch, err := s.ReceiveBatch(ctx, "dead", 1, 0)
	if err != nil || len(batch) != 1 || batch[0].MovedFrom != dead.MovedFrom {
		t.Fatalf("a batch has %+v, %v", batch, err)
	}
	must(t, s.Release(ctx, batch[0].Lease, 0))
	_, err = s.OpenJob(ctx, "dead", client.Job{ID: "redrive", Action: client.MoveAll, ToOrigin: true, PerSecond: 100})
	must(t, err)
	if back := s.receive("q"); string(back.Payload) != "x" || s.stats().DeadLetteredTotal != 1 {
		t.Errorf("redriven %+v", back)
	}
	q, err = s.UpdateQueue(ctx, "q", client.Settings{DeadLetterQueue: new(""), RetryBackoff: &client.RetryBackoff{}})
	if err != nil || q.Settings.DeadLetterQueue != "" || q.Settings.RetryBackoff != (client.RetryBackoff{}) {
		t.Errorf("without the settings, the queue is %+v, %v", q, err)
	}
}

func TestLeaseLengthsAndNackDelays(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{RetryBackoff: &client.RetryBackoff{InitialSeconds: 3600, MaxSeconds: 3600}}), t.Context()
	s.send(make([]client.Message, 4)...)
	all := s.receiveBatch(4, client.ReceiveOptions{LeaseFor: time.Hour})
	end, err := s.RenewFor(ctx, all[0].Lease, 2*time.Hour)
	if hours := func(at time.Time) float64 { return at.Sub(all[0].CreatedAt).Round(time.Hour).Hours() }; err != nil || hours(all[0].LeaseExpiresAt) != 1 || hours(end) != 2 {
		t.Errorf("the lease ended at %v, and after the renewal at %v, %v", all[0].LeaseExpiresAt, end, err)
	}
	_, err = s.SettleBatch(ctx, []client.Settle{
		{Lease: all[0].Lease, Op: client.OpRenew, LeaseFor: 3 * time.Hour},
		{Lease: all[1].Lease, Op: client.OpNack},
		{Lease: all[2].Lease, Op: client.OpNack, Backoff: new(time.Duration(0))},
		{Lease: all[3].Lease, Op: client.OpRelease, Delay: time.Hour},
	})
	must(t, err)
	m := s.messages()
	if m[0].LeaseExpiresAt.Sub(end) < time.Hour || m[1].State != "delayed" || m[2].State != "visible" || m[3].State != "delayed" {
		t.Errorf("the messages are %+v", m)
	}
}

func TestAFailedGroupStopsNoOtherTenant(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	messages := slices.Concat(
		[]client.Message{{Tenant: "a", Group: "g", Key: "\x01"}}, slices.Repeat([]client.Message{{}}, 1000),
		[]client.Message{{Tenant: "a", Group: "g"}, {Tenant: "b", Group: "g"}, {Group: "g"}})
	results, _ := s.SendBatch(t.Context(), "q", messages)
	if !errors.Is(results[1001].Err, client.PredecessorFailed) || results[1002].Err != nil || results[1003].Err != nil {
		t.Errorf("the errors are %v, %v and %v", results[1001].Err, results[1002].Err, results[1003].Err)
	}
}

// After a message of a group fails, no later message of the group is stored, even in a later
// request.
func TestGroupsFormAPrefix(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	messages := slices.Concat(
		[]client.Message{{Group: "g"}, {Group: "g"}, {Group: "g", Key: "\x01"}, {Group: "g"}},
		slices.Repeat([]client.Message{{Delay: time.Hour}}, 1000), []client.Message{{Group: "g"}})
	results, _ := s.SendBatch(t.Context(), "q", messages)
	if results[2].Err == nil || !errors.Is(results[3].Err, client.PredecessorFailed) || !errors.Is(results[1004].Err, client.PredecessorFailed) {
		t.Errorf("the errors are %v, %v and %v", results[2].Err, results[3].Err, results[1004].Err)
	}
	head := s.receiveBatch(1, client.ReceiveOptions{})[0]
	must(t, s.Release(t.Context(), head.Lease, 0))
	if both := s.receiveBatch(2, client.ReceiveOptions{PerGroup: 10}); both[0].ID != results[0].ID || both[1].ID != results[1].ID {
		t.Errorf("received %s and %s", both[0].ID, both[1].ID)
	}
}

// The first response to every receive and every ack is lost. The client library retries, so its caller
// notices nothing.
func TestLostResponses(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{}), t.Context()
	s.create("bills", client.Settings{})
	s.send(make([]client.Message, 3)...)
	s.fault(client.FaultRule{Fault: "502", Operation: "receives", FirstOfKey: 1})
	s.fault(client.FaultRule{Fault: "502", Operation: "settlements", FirstOfKey: 1})
	must(t, s.Ack(ctx, s.receive("q").Lease))
	rest := s.receiveBatch(2, client.ReceiveOptions{})
	_, err := s.SettleBatch(ctx, []client.Settle{{Lease: rest[0].Lease, Op: client.OpAck}})
	must(t, err)
	if sent, err := s.AckAndSend(ctx, rest[1].Lease, "bills", client.Message{}); err != nil || sent.Attempts != 2 || sent.ID != s.receive("bills").ID {
		t.Errorf("sent %+v, %v", sent, err)
	}
	if stats := s.stats(); stats.AckedTotal != 3 {
		t.Errorf("the queue is %+v", stats)
	}
}

// staleAfterLostResponse acks a lease that has already ended. The first attempt fails with an injected
// 500, so the client cannot tell whether it took effect.
func staleAfterLostResponse(s spool) error {
	s.send(client.Message{})
	d := s.receive("q")
	must(s.t, s.Discard(s.t.Context(), d.Lease))
	s.fault(client.FaultRule{Fault: "500", When: "before", Operation: "ack", Count: 1})
	return s.Ack(s.t.Context(), d.Lease)
}

func TestAReceiptProvesThatNothingHappened(t *testing.T) {
	t.Parallel()
	if err := staleAfterLostResponse(newSpool(t, address, client.Settings{})); !errors.Is(err, client.StaleToken) || !errors.Is(err, client.Refused) {
		t.Errorf("the ack ended with %v", err)
	}
}

func TestOwnReceiveKey(t *testing.T) {
	t.Parallel()
	s, ctx := newSpool(t, address, client.Settings{}), t.Context()
	s.send(client.Message{}, client.Message{})
	o := client.ReceiveOptions{Key: "a key"}
	if first, again := s.receiveBatch(2, o), s.receiveBatch(2, o); first[1].Lease != again[1].Lease {
		t.Error("the repeat has other leases")
	}
	must(t, s.AbandonReceive(ctx, "q", o.Key))
	if _, err := s.ReceiveWith(ctx, "q", o); !errors.Is(err, client.ReceiveKeySpent) || s.stats().Visible != 2 {
		t.Errorf("after the receive was abandoned: %v, and the queue is %+v", err, s.stats())
	}
}
