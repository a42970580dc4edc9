package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// sqsBroker is a real state machine whose outcomes and local state a test can replace.
type sqsBroker struct {
	*localBroker
	intercept func(*fsm.Command) *fsm.Outcome // if it returns an outcome, the command is not applied
	lagging   *fsm.Image                      // if set, the stale state that local reads see

	beforeUpgrade bool // whether the test is still writing the data of an earlier log version
}

func (b *sqsBroker) Do(_ context.Context, c *fsm.Command) (fsm.Result, error) {
	if b.intercept != nil {
		if o := b.intercept(c); o != nil {
			return o.Result, o.Err
		}
	}
	if b.beforeUpgrade {
		return b.applyBeforeUpgrade(*c), nil
	}
	return b.apply(*c), nil
}

// applyBeforeUpgrade applies a command as a stored log of version [fsm.DeliveryOptions] or [fsm.Topics] has it.
// Deliveries get the ids that clients saw at that time.
func (b *sqsBroker) applyBeforeUpgrade(c fsm.Command) fsm.Result {
	c.NoFailedState, c.Scope, c.AnyQueue = false, nil, false
	c.Patch.Set &^= fsm.FieldDeadLetterExpired
	c.AddressHash, c.WaitedMs, c.MayAbandon = 0, 0, false
	if c.Op == fsm.OpSubscribe {
		c.Subscription.DeadLetterQueue, c.Subscription.Unordered = "", false
		var metadata map[string]string
		_ = json.Unmarshal([]byte(c.Metadata.Text), &metadata)
		delete(metadata, "Endpoint")
		text, _ := json.Marshal(metadata)
		c.Metadata.Text = string(text)
	}
	r := b.apply(c)
	for i := range r.Deliveries {
		d := &r.Deliveries[i]
		d.StableID = cmp.Or(d.StableID, fsm.EarlierID(d.ID, d.Origin))
	}
	return r
}

func (b *sqsBroker) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outcomes := make([]fsm.Outcome, len(cs))
	for i := range cs {
		outcomes[i].Result, outcomes[i].Err = b.Do(ctx, &cs[i])
	}
	return outcomes
}

func (b *sqsBroker) ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	return b.Do(ctx, c)
}

func (b *sqsBroker) ReadStale(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	if b.lagging != nil {
		return b.lagging.Read(q), nil
	}
	return b.Read(ctx, q)
}

// sqsRig is a test server with the queues q and q.fifo.
type sqsRig struct {
	*Server
	t       testing.TB
	broker  *sqsBroker
	keyFile *Keys
}

func newSQSRig(t testing.TB, change ...func(*Config)) *sqsRig {
	t.Helper()
	return newSQSRigAt(t, fsm.LastVersion, change...)
}

// newSQSRigAt returns a rig that stores the data of log version v until [sqsRig.upgrade] is called.
func newSQSRigAt(t testing.TB, v fsm.Version, change ...func(*Config)) *sqsRig {
	t.Helper()
	b := &sqsBroker{localBroker: newLocalBrokerAt(v), beforeUpgrade: v < fsm.LastVersion}
	r := &sqsRig{t: t, broker: b}
	change = append(change, func(c *Config) { r.keyFile = c.Keys })
	r.Server = newTestServer(t, b, append([]func(*Config){func(c *Config) { c.SQS = &SQSConfig{} }}, change...)...)
	r.ok("CreateQueue", `"QueueName":"q"`)
	r.ok("CreateQueue", `"QueueName":"q.fifo","Attributes":{"FifoQueue":"true"}`)
	return r
}

func (r *sqsRig) upgrade() {
	r.broker.beforeUpgrade = false
	r.broker.apply(fsm.AdoptRules(fsm.LastVersion, false))
}

// sqsRequest returns a request whose body is the JSON object with the given members. The request has a
// session token by default. h holds pairs of header name and value, and an empty value removes the header.
func sqsRequest(action, members string, h ...string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{"+members+"}"))
	r.Header = http.Header{"Content-Type": {wire.JSON.ContentType()}, wire.HeaderTarget: {"AmazonSQS." + action}, "X-Amz-Security-Token": {"all-key"}}
	for i := 0; i < len(h); i += 2 {
		if r.Header.Set(h[i], h[i+1]); h[i+1] == "" {
			r.Header.Del(h[i])
		}
	}
	return r
}

// sqsResponse is a JSON response.
type sqsResponse struct {
	status int
	code   string // the error code, or "" after a success
	header http.Header
	body   string

	MessageID, QueueURL string
	Attributes          map[string]string
	Messages            []sqsMessage
	Successful, Failed  []struct {
		ID, Code    string
		SenderFault bool
	}
}

type sqsMessage struct {
	MessageID, Body, ReceiptHandle string
	Attributes                     map[string]string
}

func (r *sqsRig) serve(request *http.Request) sqsResponse {
	r.t.Helper()
	w := httptest.NewRecorder()
	r.SQSHandler().ServeHTTP(w, request)
	response := sqsResponse{status: w.Code, header: w.Header(), body: w.Body.String()}
	response.code, _, _ = strings.Cut(w.Header().Get("X-Amzn-Query-Error"), ";")
	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil || (w.Code == http.StatusOK) != (response.code == "") || w.Header().Get(wire.HeaderRequestID) == "" {
		r.t.Errorf("a malformed response: %d %v %s", w.Code, w.Header(), w.Body)
	}
	return response
}

func (r *sqsRig) request(action, members string, h ...string) sqsResponse {
	r.t.Helper()
	return r.serve(sqsRequest(action, members, h...))
}

// want fails the test unless the response has the given error code. An empty code means success.
func (r *sqsRig) want(code string, response sqsResponse) sqsResponse {
	r.t.Helper()
	if response.code != code {
		r.t.Errorf("got %d %.300s, want %s", response.status, response.body, cmp.Or(code, "success"))
	}
	return response
}

func (r *sqsRig) ok(action, members string, h ...string) sqsResponse {
	r.t.Helper()
	return r.want("", r.request(action, members, h...))
}

func (r *sqsRig) stored(queue string) uint64 {
	a, _ := r.broker.Read(context.Background(), fsm.Query{Kind: fsm.QueryQueues, Spool: fsm.DefaultSpool, Names: []string{queue}, Limit: 1})
	return a.Queues[0].Stats.Total
}

// attempt returns the headers that an AWS SDK sends with attempt number n of a request.
func attempt(n string) []string {
	return []string{wire.HeaderInvocation, "0f8fad5b-d9cb-469f-a165-70867728950e", wire.HeaderAttempt, "attempt=" + n}
}

const (
	toQueue     = `"QueueUrl":"q"`
	oneMessage  = toQueue + `,"MessageBody":"x"`
	twoMessages = toQueue + `,"Entries":[{"Id":"a","MessageBody":"a"},{"Id":"b","MessageBody":"b"}]`
)
