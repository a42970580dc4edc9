package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// hostileText would break out of a header, a terminal or a page that did not escape it.
const hostileText = "a+b 100% \r\nSpooler-Lease: forged\x00\x1b[2J\x7f\b\f <script>\"\\ é😀"

func manyAttributes(n int) map[string]string {
	attributes := map[string]string{}
	for i := range n {
		attributes[fmt.Sprint("a", i)] = ""
	}
	return attributes
}

func attributesHeader(attributes map[string]string) string {
	return asciiJSON(format.AppendAttributes(nil, attributes))
}

// TestMetadataStaysPlainText sends hostile text in every field and reads it back from headers.
func TestMetadataStaysPlainText(t *testing.T) {
	s, b := newDeliveryServer(t, "")
	attributes := map[string]string{hostileText: hostileText, "Tenant": "A", "tenant": ""}
	const group = `<b>"g"%41`
	wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerAttributes, attributesHeader(attributes), headerGroup, group), 201)
	wantStatus(t, do(s, "POST", spoolURL+"/nack", "", headerLease, recv(t, s).lease, headerReason, url.PathEscape(hostileText)), 204)

	check := func(what string, w *httptest.ResponseRecorder) {
		t.Helper()
		wantStatus(t, w, 200)
		for name, values := range w.Header() {
			if !input.ValidKey(values[0][:min(len(values[0]), input.MaxKeyBytes)]) || strings.ContainsAny(values[0], "\r\n\x7f") {
				t.Errorf("%s: the header %s is not printable ASCII: %q", what, name, values)
			}
		}
		var got map[string]string
		if err := json.Unmarshal([]byte(w.Header().Get(headerAttributes)), &got); err != nil || !reflect.DeepEqual(got, attributes) {
			t.Errorf("%s: attributes %q, %v", what, got, err)
		}
		if w.Header().Get(headerGroup) != group || w.Body.String() != "x" {
			t.Errorf("%s: %v %q", what, w.Header(), w.Body)
		}
	}
	listed := listedMessages(t, s, testQueue)[0]
	inspected := do(s, "POST", spoolURL+"/inspect", "", headerHandle, listed.Handle)
	delivered := do(s, "POST", testQueue+"/recv", "")
	for what, w := range map[string]*httptest.ResponseRecorder{"inspect": inspected, "receive": delivered} {
		check(what, w)
		if reason, _ := url.QueryUnescape(w.Header().Get(headerReason)); reason != hostileText || listed.Reason != hostileText {
			t.Errorf("%s: reason %q, listed as %q", what, reason, listed.Reason)
		}
	}

	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, delivered.Header().Get(headerLease)), 204)
	deadLetter(t, s, b)
	moved := do(s, "POST", deadQueue+"/recv", "")
	check("dead letter", moved)
	var origin format.Origin
	want := format.Origin{Queue: "orders", Retries: 1, FailedAt: testNow, FailedBy: "fail", Reason: hostileText, ID: "1-1", CreatedAt: testNow}
	if err := json.Unmarshal([]byte(moved.Header().Get(headerMovedFrom)), &origin); err != nil || origin != want {
		t.Errorf("moved from %+v, %v", origin, err)
	}
}

// TestMetadataOnTheFastPath uses a real connection, whose responses bypass net/http.
func TestMetadataOnTheFastPath(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	addr, _ := listen(t, s)
	c := dial(t, addr)
	post := func(target, more string) string {
		return "POST " + target + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\n" + more + "\r\n"
	}
	attributes := attributesHeader(map[string]string{"k": hostileText})
	c.write(post(testQueue+"/send", "spooler-group: g\r\nspooler-attributes: "+attributes+"\r\n"))
	if w, body := c.read(); w.StatusCode != 201 {
		t.Fatalf("%d %s", w.StatusCode, body)
	}
	c.write(post(testQueue+"/recv?receiveKey=k-1&leaseSeconds=7", ""))
	w, _ := c.read()
	if h := w.Header; h.Get(headerAttributes) != attributes || h.Get(headerGroup) != "g" || h.Get(headerLeaseRemaining) != "7000" || len(h[headerLease]) != 1 {
		t.Errorf("%v", h)
	}
}

func TestPlainMessagesHaveNoMetadata(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerAttributes, "{}"), 201)
	h := do(s, "POST", testQueue+"/recv", "").Header()
	for _, name := range []string{headerAttributes, headerAttributesOmitted, headerGroup, headerReason, headerMovedFrom, headerRetryBackoff} {
		if h[name] != nil {
			t.Errorf("%s: %q", name, h[name])
		}
	}
}

func TestReasonsAreRepaired(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "",
		"a+b%20c%2Bd":                       "a+b c+d",
		"100% %zz %4 %":                     "100% %zz %4 %",
		"%ff%C3%a9 é":                       "\ufffdé é",
		"x" + strings.Repeat("%C3%A9", 200): "x" + strings.Repeat("é", 127),
	} {
		b := &fakeBroker{}
		wantStatus(t, do(newTestServer(t, b), "POST", spoolURL+"/fail", "", headerLease, sealed(fsm.Lease), headerReason, text), 204)
		if got := b.proposed().Reason; got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

// TestLargeAttributes checks that attributes which fit the request header also fit the response header. If
// the attributes are larger, a single receive omits them and says so in a header. A batch receive still
// returns them in its body.
func TestLargeAttributes(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "")
		fits := `{"a":"\b\f\u00e9` + strings.Repeat("x", maxAttributesHeader-18) + `"}`
		wantStatus(t, do(s, "POST", testQueue+"/send", "", headerAttributes, fits), 201)
		if h := do(s, "POST", testQueue+"/recv", "").Header(); len(fits) != maxAttributesHeader || h.Get(headerAttributes) != fits || h[headerAttributesOmitted] != nil {
			t.Errorf("%d bytes: %v", len(fits), h)
		}
		for _, size := range []int{maxAttributesHeader - 7, 100_000} {
			large, key := map[string]string{"a": strings.Repeat("x", size)}, fmt.Sprint("?receiveKey=", size)
			wantStatuses(t, c.send(t, s, "", sentItem{attributes: large}), 201)
			if h := do(s, "POST", testQueue+"/recv"+key, "").Header(); h[headerAttributes] != nil || h.Get(headerAttributesOmitted) != "true" {
				t.Errorf("%d bytes: %v", size, h)
			}
			if got := c.receive(t, s, key+"&max=1")[0].Attributes; !reflect.DeepEqual(got, large) {
				t.Errorf("%d bytes: the batch has other attributes", size)
			}
		}
	})
}

// TestResponseHeadFitsProxyBuffer checks the total size of the response headers when every header has its
// maximum length.
func TestResponseHeadFitsProxyBuffer(t *testing.T) {
	const most = 1<<64 - 1
	id, reason := fsm.MessageID{Queue: most, Message: most}, strings.Repeat("\x01", fsm.MaxReasonBytes)
	for size := 0; size <= 2000; size += 10 {
		envelope, _ := fsm.NewEnvelope(strings.Repeat("g", fsm.MaxGroupBytes), map[string]string{"a": strings.Repeat("x", size)})
		s := newTestServer(t, &fakeBroker{result: fsm.Result{
			ID: id, Moves: 1 << 31, Retries: fsm.MaxMaxRetries, LeaseExpiresAtMs: 1e12, CreatedAtMs: 1e12, Backoff: true, Envelope: envelope, Reason: reason,
			StableID: fsm.StableID{Queue: 1, Message: 1}, First: &fsm.Birth{ID: id, AtMs: 1e12},
			Trace:       fsm.ParseTraceContext("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"),
			Origin:      &fsm.Origin{Queue: strings.Repeat("q", fsm.MaxNameBytes), ID: id, Reason: reason, FailedAtMs: 1e12, CreatedAtMs: 1e12, Failure: fsm.FailedByLease},
			Publication: &fsm.Publication{Topic: strings.Repeat("t", fsm.MaxTopicNameBytes), ID: id},
		}})
		var head strings.Builder
		head.WriteString("HTTP/1.1 200 OK\r\nDate: Fri, 02 Jan 2026 03:04:05 GMT\r\n\r\n")
		h := do(s, "POST", testQueue+"/recv", "").Header()
		if h.Get(headerStableID) == "" {
			t.Fatalf("attributes of %d bytes leave no room for the stable id", size)
		}
		_ = h.Write(&head)
		if head.Len() > 4096 {
			t.Fatalf("attributes of %d bytes make a head of %d", size, head.Len())
		}
	}
}

func TestIDsDoNotDisplaceAttributes(t *testing.T) {
	id, reason := fsm.MessageID{Queue: 1, Message: 1}, strings.Repeat("\x01", fsm.MaxReasonBytes)
	receive := func(size int) http.Header {
		envelope, _ := fsm.NewEnvelope("", map[string]string{"a": strings.Repeat("x", size)})
		s := newTestServer(t, &fakeBroker{result: fsm.Result{
			ID: id, Envelope: envelope, Reason: reason, Origin: &fsm.Origin{Queue: "q", ID: id, Reason: reason},
			StableID: fsm.StableID(id), First: &fsm.Birth{ID: id, AtMs: 1e12},
		}})
		return do(s, "POST", testQueue+"/recv", "").Header()
	}
	small := receive(0)
	largest := 3328 - len(small.Get(headerReason)+small.Get(headerMovedFrom)+small.Get(headerAttributes))
	h := receive(largest)
	for _, name := range []string{headerAttributes, headerStableID, headerFirstID, headerFirstCreatedAt} {
		if h.Get(name) == "" {
			t.Errorf("with an attribute of %d bytes, the response lacks %s", largest, name)
		}
	}
	if receive(largest+1).Get(headerAttributesOmitted) == "" {
		t.Errorf("an attribute of %d bytes is not the largest that fits", largest)
	}
}

func TestAFullHeadLosesTheFirstIDBeforeTheStableID(t *testing.T) {
	var seen []string
	for size := range maxResponseHead {
		c := &request{w: httptest.NewRecorder(), values: new([8]string)}
		c.set(headerAttributes, strings.Repeat("x", size))
		c.setIdentity(format.Identity{StableID: "stable ", FirstID: "first ", FirstCreatedAt: "time"})
		h := c.w.Header()
		seen = append(seen, h.Get(headerStableID)+h.Get(headerFirstID)+h.Get(headerFirstCreatedAt))
	}
	if got, want := slices.Compact(seen), []string{"stable first time", "stable ", ""}; !slices.Equal(got, want) {
		t.Errorf("as the head fills, it has %q, want %q", got, want)
	}
}

func TestMetadataCountsTowardLimits(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, _ := newDeliveryServer(t, "", func(c *Config) { c.MaxPayloadBytes = 100 })
		attributes := map[string]string{"a": strings.Repeat("v", 44)} // 50 bytes with their framing
		for size, want := range map[int]int{50: 201, 51: 413} {
			payload := strings.Repeat("x", size)
			wantStatus(t, do(s, "POST", testQueue+"/send", payload, headerAttributes, attributesHeader(attributes)), want)
			wantStatuses(t, c.send(t, s, "", sentItem{payload: payload, attributes: attributes}), want)
		}
		if got := queueStats(t, s, testQueue).DataBytes; got != 200 {
			t.Errorf("dataBytes %d, want 200", got)
		}
	})
}

func TestResponsesHoldMemoryForAttributes(t *testing.T) {
	envelope, _ := fsm.NewEnvelope("g", map[string]string{"a": strings.Repeat("v", 1000)})
	for _, r := range []fsm.Result{{Payload: "12345", Envelope: envelope}, {Deliveries: []fsm.Delivery{{Payload: "12345", Envelope: envelope}}}} {
		c := &request{op: new(operation), s: newTestServer(t, &fakeBroker{}), responseMemory: budget.Reservation{Pool: budget.NewPool(1 << 20)}}
		if _, err := c.receiveWithinBudget(1<<20, false, func(context.Context) (fsm.Result, error) { return r, nil }); err != nil || c.responseMemory.Bytes() != int64(5+envelope.Len()) {
			t.Errorf("%d bytes are held, %v", c.responseMemory.Bytes(), err)
		}
	}
}

func TestBatchMetadata(t *testing.T) {
	eachEncoding(t, func(t *testing.T, c client) {
		s, b := newDeliveryServer(t, "")
		sent := sentItem{payload: "\x00\xff", group: "g", attributes: map[string]string{hostileText: hostileText}, trace: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}
		wantStatuses(t, c.send(t, s, "", sent), 201)
		wantStatuses(t, c.settleAll(t, s, settledItem{lease: recv(t, s).lease, op: "nack", reason: hostileText}), 204)
		got := c.receive(t, s, "?max=5")[0]
		if got.Payload != sent.payload || got.Group != "g" || !reflect.DeepEqual(got.Attributes, sent.attributes) ||
			got.Reason != hostileText || got.Traceparent != sent.trace || got.CreatedAt != testNow || got.MovedFrom != nil {
			t.Errorf("%+v", got)
		}
		wantStatuses(t, c.settleAll(t, s, settledItem{lease: got.Lease, op: "fail", reason: "again"}), 204)
		deadLetter(t, s, b)
		got = c.items(t, do(s, "POST", deadQueue+"/recv-batch?max=1", "", c.accept...))[0]
		if got.MovedFrom == nil || got.MovedFrom.Reason != "again" || got.MovedFrom.ID != "1-1" || got.Payload != sent.payload {
			t.Errorf("%+v from %+v", got, got.MovedFrom)
		}
	})
}

// TestBinaryKindsFollowTheAcceptHeader checks that a binary batch encodes its items in the format that the client's
// Accept header asks for, even if the message has metadata that this format cannot carry.
func TestBinaryKindsFollowTheAcceptHeader(t *testing.T) {
	for accept, kind := range map[string]byte{"": 4, ";traceparent=1": 5, ";traceparent=1;metadata=1": 7} {
		s, _ := newDeliveryServer(t, "")
		wantStatus(t, do(s, "POST", testQueue+"/send", "x", headerGroup, "g"), 201)
		w := do(s, "POST", batchReceiveURL+"?max=1", "", "Accept", batch.BinaryType+accept)
		if got := readBinaryItems(t, w); w.Body.Bytes()[1] != kind || got[0].Payload != "x" {
			t.Errorf("%q: %x", accept, w.Body)
		}
	}
}

func TestAckAndSendAcceptsLargeAttributes(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	lease := leaseOne(t, s)
	pass := func(size int) *httptest.ResponseRecorder {
		attributes := `{"a":"` + strings.Repeat("x", size-8) + `"}`
		return do(s, "POST", spoolURL+"/ack-and-send", "next", headerLease, lease, headerQueue, "orders", headerAttributes, attributes)
	}
	if p := wantProblem(t, pass(maxPassedAttributes+1), 400, ""); strings.Contains(p.Message, "send-batch") || !strings.Contains(p.Message, "not acked") {
		t.Errorf("the advice gives up atomicity: %s", p.Message)
	}
	wantStatus(t, pass(maxPassedAttributes), 201)
	if w := do(s, "POST", batchReceiveURL+"?max=1", ""); !strings.Contains(w.Body.String(), strings.Repeat("x", maxPassedAttributes-8)) {
		t.Error("the attributes were not stored")
	}
}
