package httpapi

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// This file implements the client side of both encodings, so that each batch test can run with
// both.

const (
	batchSendURL    = testQueue + "/send-batch"
	batchReceiveURL = testQueue + "/recv-batch"
	batchSettleURL  = spoolURL + "/settle-batch"
)

// sentItem is a send item on the client side. Fields with a zero value are not sent.
type sentItem struct {
	payload string
	key     string
	hash    string // 32 hexadecimal digits
	delay   uint64
	trace   string

	attributes map[string]string
	group      string
	tenant     string

	deliverAt time.Time
	priority  int
}

type settledItem struct {
	lease, op string
	delay     uint64

	reason       string
	leaseSeconds uint64
}

// gotItem is one item of a batch response: either the result of a request's item, or a received message.
type gotItem struct {
	Status            int            `json:"status"`
	ID                string         `json:"id"`
	Handle            string         `json:"handle"`
	Copies            *int           `json:"copies"`
	Kind              string         `json:"kind"`
	Message           string         `json:"message"`
	Details           map[string]any `json:"details"`
	RetryAfterSeconds int            `json:"retryAfterSeconds"`
	Lease             string         `json:"lease"`
	LeaseExpiresAt    string         `json:"leaseExpiresAt"`
	Retries           int            `json:"retries"`
	Payload           string         `json:"payload"`
	PayloadBase64     *string        `json:"payloadBase64"`
	Traceparent       string         `json:"traceparent"`

	CreatedAt  string            `json:"createdAt"`
	Attributes map[string]string `json:"attributes"`
	Group      string            `json:"group"`
	Reason     string            `json:"reason"`
	MovedFrom  *format.Origin    `json:"movedFrom"`
	Tenant     string            `json:"tenant"`
	Topic      string            `json:"topic"`
	PublishID  string            `json:"publishId"`
}

// client sends and reads batches in one encoding.
type client struct {
	name   string
	h      header // the headers of a request with a body
	accept header
	sends  func([]sentItem) string
	settle func([]settledItem) string
	read   func(testing.TB, *httptest.ResponseRecorder) []gotItem
}

var clients = []client{
	{"json", header{"Content-Type", "application/json"}, header{"Accept", "application/json, " + batch.BinaryType}, jsonSends, jsonSettles, readJSONItems},
	{"binary", header{"Content-Type", batch.BinaryType + ";copies=1"}, header{"Accept", "text/html, " + batch.BinaryType + ";q=0.9;metadata=1;routing=1"}, binarySends, binarySettles, readBinaryItems},
}

func eachEncoding(t *testing.T, test func(*testing.T, client)) {
	for _, c := range clients {
		t.Run(c.name, func(t *testing.T) { test(t, c) })
	}
}

// send sends a batch and returns the results of its items.
func (c client) send(t testing.TB, s *Server, query string, items ...sentItem) []gotItem {
	t.Helper()
	return c.items(t, do(s, "POST", batchSendURL+query, c.sends(items), c.h...))
}

func (c client) settleAll(t testing.TB, s *Server, items ...settledItem) []gotItem {
	t.Helper()
	return c.items(t, do(s, "POST", batchSettleURL, c.settle(items), c.h...))
}

func (c client) receive(t testing.TB, s *Server, query string) []gotItem {
	t.Helper()
	return c.items(t, do(s, "POST", batchReceiveURL+query, "", c.accept...))
}

func (c client) items(t testing.TB, w *httptest.ResponseRecorder) []gotItem {
	t.Helper()
	wantStatus(t, w, 200)
	if got, want := w.Header().Get("Content-Type"), (map[string]string{"json": typeJSON, "binary": batch.BinaryType})[c.name]; got != want {
		t.Fatalf("content type %q, want %q", got, want)
	}
	return c.read(t, w)
}

func jsonSends(items []sentItem) string {
	var all []map[string]any
	for _, i := range items {
		m := map[string]any{"payloadBase64": base64.StdEncoding.EncodeToString([]byte(i.payload))}
		if i.key != "" {
			m["dedupString"] = i.key
		}
		if i.hash != "" {
			m["dedupHash"] = i.hash
		}
		if i.delay != 0 {
			m["delaySeconds"] = i.delay
		}
		if i.trace != "" {
			m["traceparent"] = i.trace
		}
		if i.attributes != nil {
			m["attributes"] = i.attributes
		}
		if i.group != "" {
			m["group"] = i.group
		}
		if i.tenant != "" {
			m["tenant"] = i.tenant
		}
		if !i.deliverAt.IsZero() {
			m["deliverAt"] = i.deliverAt
		}
		if i.priority != 0 {
			m["priority"] = i.priority
		}
		all = append(all, m)
	}
	return encodeJSON(map[string]any{"items": all})
}

func jsonSettles(items []settledItem) string {
	var all []map[string]any
	for _, i := range items {
		m := map[string]any{"lease": i.lease, "op": i.op}
		if i.reason != "" {
			m["reason"] = i.reason
		}
		if i.leaseSeconds != 0 {
			m["leaseSeconds"] = i.leaseSeconds
		}
		if i.delay != 0 {
			m["delaySeconds"] = i.delay
		}
		all = append(all, m)
	}
	return encodeJSON(map[string]any{"items": all})
}

func readJSONItems(t testing.TB, w *httptest.ResponseRecorder) []gotItem {
	t.Helper()
	var got struct {
		Items []gotItem `json:"items"`
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatalf("%v: %s", err, w.Body)
	}
	for i := range got.Items {
		if text := got.Items[i].PayloadBase64; text != nil {
			payload, err := base64.StdEncoding.DecodeString(*text)
			if err != nil {
				t.Fatal(err)
			}
			got.Items[i].Payload, got.Items[i].PayloadBase64 = string(payload), nil
		}
	}
	return got.Items
}

func uv(b []byte, v uint64) []byte { return binary.AppendUvarint(b, v) }

func text(b []byte, s string) []byte { return append(uv(b, uint64(len(s))), s...) }

func binarySends(items []sentItem) string {
	plain, withOptions := uv([]byte{1, 1}, uint64(len(items))), uv([]byte{1, 8}, uint64(len(items)))
	needsOptions := false
	for _, i := range items {
		plain, withOptions = text(plain, i.bytes()), text(withOptions, i.options()+i.bytes())
		needsOptions = needsOptions || i.options() != "\x00"
	}
	if needsOptions {
		return string(withOptions)
	}
	return string(plain)
}

func (i sentItem) options() string {
	b := []byte{0}
	if !i.deliverAt.IsZero() {
		b[0] |= 1
		b = uv(b, uint64(i.deliverAt.UnixMilli()))
	}
	if i.priority != 0 {
		b[0] |= 2
		b = uv(b, uint64(i.priority))
	}
	return string(b)
}

func (i sentItem) bytes() string {
	b := []byte{0}
	if i.delay != 0 {
		b[0] |= 1
		b = uv(b, i.delay)
	}
	if i.key != "" {
		b[0] |= 2
		b = text(b, i.key)
	}
	if i.hash != "" {
		b[0] |= 4
		key, err := hex.DecodeString(i.hash)
		if err != nil {
			panic(err)
		}
		b = append(b, key...)
	}
	if i.trace != "" {
		b[0] |= 8
		b = text(b, i.trace)
	}
	if i.attributes != nil {
		b[0] |= 16
		b = uv(b, uint64(len(i.attributes)))
		for name, value := range i.attributes {
			b = text(text(b, name), value)
		}
	}
	if i.group != "" {
		b[0] |= 32
		b = text(b, i.group)
	}
	if i.tenant != "" {
		b[0] |= 64
		b = text(b, i.tenant)
	}
	return string(append(b, i.payload...))
}

func binarySettles(items []settledItem) string {
	b := uv([]byte{1, 2}, uint64(len(items)))
	if slices.ContainsFunc(items, func(i settledItem) bool {
		return i.reason != "" || i.leaseSeconds != 0 || i.delay != 0 && i.op != "release"
	}) {
		b[1] = 6
	}
	for _, i := range items {
		op := map[string]byte{"ack": 1, "nack": 2, "release": 3, "fail": 4, "discard": 5, "renew": 6}[i.op]
		item := []byte{op}
		if b[1] == 6 {
			item = append(item, i.options()...)
		} else if i.op == "release" {
			item = uv(item, i.delay)
		}
		b = text(b, string(append(item, i.lease...)))
	}
	return string(b)
}

func (i settledItem) options() []byte {
	b := []byte{0}
	if i.delay != 0 {
		b[0] |= 1
		b = uv(b, i.delay)
	}
	if i.reason != "" {
		b[0] |= 2
		b = text(b, i.reason)
	}
	if i.leaseSeconds != 0 {
		b[0] |= 4
		b = uv(b, i.leaseSeconds)
	}
	return b
}

// readBinaryItems decodes a binary batch of results or deliveries.
func readBinaryItems(t testing.TB, w *httptest.ResponseRecorder) (items []gotItem) {
	t.Helper()
	b := w.Body.Bytes()
	number := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			t.Fatalf("no number in %x", b)
		}
		b = b[n:]
		return v
	}
	word := func() string {
		n := number()
		s := string(b[:n])
		b = b[n:]
		return s
	}
	id := func() string { return fmt.Sprintf("%d-%d", number(), number()) }
	instant := func() string {
		if ms := int64(number()); ms != 0 {
			return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
		}
		return ""
	}
	if len(b) < 2 || b[0] != 1 || b[1] < 3 || b[1] > 5 && b[1] != 7 {
		t.Fatalf("no batch: %x", b)
	}
	metadata := func(got *gotItem) {
		got.CreatedAt = instant()
		parts := number()
		if parts&1 != 0 {
			got.Traceparent = word()
		}
		if parts&2 != 0 {
			got.Attributes = map[string]string{}
			for n := number(); n > 0; n-- {
				name := word()
				got.Attributes[name] = word()
			}
		}
		if parts&4 != 0 {
			got.Group = word()
		}
		if parts&8 != 0 {
			got.Reason = word()
		}
		if parts&16 != 0 && json.Unmarshal([]byte(word()), &got.MovedFrom) != nil {
			t.Fatal("movedFrom is not JSON")
		}
		if parts&32 != 0 {
			got.Tenant = word()
		}
		if parts&64 != 0 {
			got.Topic, got.PublishID = word(), id()
		}
	}
	deliveries, traced, described := b[1] >= 4, b[1] == 5, b[1] == 7
	b = b[2:]
	for n := number(); n > 0; n-- {
		item := word()
		rest := b
		b = []byte(item)
		var got gotItem
		if deliveries {
			got.ID, got.Retries, got.LeaseExpiresAt, got.Lease = id(), int(number()), instant(), word()
			if traced {
				got.Traceparent = word()
			}
			if described {
				metadata(&got)
			}
			got.Payload, b = string(b), nil
		} else {
			got.Status = int(number())
			parts := number()
			if parts&1 != 0 {
				got.ID = id()
			}
			if parts&2 != 0 {
				got.Handle = word()
			}
			if parts&4 != 0 {
				got.LeaseExpiresAt = instant()
			}
			if parts&8 != 0 {
				got.RetryAfterSeconds, got.Kind, got.Message = int(number()), word(), word()
				if len(b) > 0 {
					if err := json.Unmarshal(b, &got.Details); err != nil {
						t.Fatal(err)
					}
				}
				b = nil
			}
			if parts&16 != 0 {
				got.Copies = new(int(number()))
			}
		}
		if len(b) != 0 {
			t.Fatalf("%x is left of an item", b)
		}
		items, b = append(items, got), rest
	}
	if len(b) != 0 {
		t.Fatalf("%x is left", b)
	}
	return items
}
