package client

import (
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestParseNode(t *testing.T) {
	tests := []struct{ address, want string }{ // An empty want means that the address is rejected.
		{"http://127.0.0.1:8080", "http://127.0.0.1:8080"},
		{"http://127.0.0.1:8080/", "http://127.0.0.1:8080"},
		{"http://127.0.0.1:8080/v1", "http://127.0.0.1:8080"},
		{"https://queue.example/v1/", "https://queue.example"},
		{"https://queue.example/behind/a/proxy", "https://queue.example/behind/a/proxy"},
		{"127.0.0.1:8080", ""},
		{"localhost", ""},
		{"ftp://queue.example", ""},
		{"http://queue.example/?a=b", ""},
		{"http://", ""},
		{"", ""},
	}
	for _, tt := range tests {
		got, err := parseNode(tt.address)
		if got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%q: %q, %v, want %q", tt.address, got, err, tt.want)
		}
	}
}

// TestOutcomes checks which outcome each HTTP status implies.
func TestOutcomes(t *testing.T) {
	for status, want := range map[int]Outcome{
		307: Unknown, 400: Refused, 404: Refused, 409: Refused, 410: Refused, 429: Refused,
		500: Unknown, 502: Unknown, 503: Refused, 504: Unknown, 507: Refused,
	} {
		if got := outcomeOf(status, true); got != want {
			t.Errorf("a change answered %d: %v, want %v", status, got, want)
		}
	}
	if got := outcomeOf(500, false); got != Failed {
		t.Errorf("a read answered 500: %v", got)
	}
}

// Every error kind in the manual has a constant. The exceptions are the errors of requests that deliver to
// a channel, because this package never makes such a request.
func TestKinds(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("errors.go")
	if err != nil {
		t.Fatal(err)
	}
	deliveries := []string{"cross_origin", "invalid_dedup_key", "key_reused", "duplicate", "in_flight", "step_failed", "timeout", "dedup_unavailable", "overloaded", "channel_quarantined"}
	rows := regexp.MustCompile("(?m)^\\| \\d{3} \\| `([a-z_]+)`").FindAllStringSubmatch(string(page), -1)
	for _, row := range rows {
		if kind := row[1]; !strings.Contains(string(source), strconv.Quote(kind)) && !slices.Contains(deliveries, kind) {
			t.Errorf("no Kind is %s", kind)
		}
	}
	if len(rows) < 30 {
		t.Errorf("the page has only %d kinds", len(rows))
	}
}

// If the server's certificate comes from a private CA, the error explains how to trust that CA.
func TestUnknownAuthority(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	c, err := New(Config{Nodes: []string{server.URL}, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Send(t.Context(), "orders", Message{}); !errors.Is(err, Failed) || !strings.Contains(err.Error(), "SSL_CERT_FILE") {
		t.Error(err)
	}
}

// Retry pauses have jitter, and are never shorter than the server asked for.
func TestRetryPausesHaveJitter(t *testing.T) {
	c, err := New(Config{Nodes: []string{"http://127.0.0.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[time.Duration]bool{}
	for range 100 {
		p := c.newAttemptSchedule()
		wait := p.wait(&Error{Status: 503, RetryAfter: time.Second})
		if wait < time.Second || wait > 2*time.Second {
			t.Errorf("a pause of %v", wait)
		}
		seen[wait.Truncate(50*time.Millisecond)] = true
	}
	if len(seen) < 5 {
		t.Errorf("100 clients come back at %d times", len(seen))
	}
}

// The client takes the remaining lease time from the header that states it as a duration, so the result
// does not depend on the responding node's clock.
func TestRemainingLeaseTime(t *testing.T) {
	ends := time.Now().Add(5 * time.Second)
	for _, clock := range []time.Duration{-time.Hour, time.Hour} {
		a := response{header: http.Header{"Date": {ends.Add(clock).UTC().Format(http.TimeFormat)}, headerExpires: {ends.Format(time.RFC3339)}, headerRemaining: {"5000"}}}
		if left := a.localEnd(ends).Sub(a.began); left != 5*time.Second {
			t.Errorf("with a clock that is off by %v: %v are left", clock, left)
		}
	}
}

// A key with surrounding spaces is the same key in a single send and in a batch.
func TestKeySpaces(t *testing.T) {
	m, trimmed := Message{Key: " order 42 "}, Message{Key: "order 42"}
	if got, want := m.append(nil), trimmed.append(nil); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestTheIDsOfABinaryDelivery(t *testing.T) {
	read := func(flags byte, rest string) ([]*Delivery, bool) {
		item := append([]byte{1, 1, 0, 0, 1, 'l', 0, flags}, rest...)
		return readDeliveries(append([]byte{batchVersion, batchMetadata, 1, byte(len(item))}, item...))
	}
	const uuid = "\x01\x23\x45\x67\x89\xab\x8d\xef\x81\x23\x45\x67\x89\xab\xcd\xef"
	for first, rest := range map[string]string{"": "\x00x", "2-17": "\x02\x11\x05x"} {
		all, ok := read(deliveryStable, uuid+rest)
		if !ok {
			t.Fatalf("the delivery with the first id %q is rejected", first)
		}
		if id, _ := all[0].StableID(); id != "01234567-89ab-8def-8123-456789abcdef" {
			t.Errorf("the stable id is %q", id)
		}
		if all[0].FirstID != first || string(all[0].Payload) != "x" {
			t.Errorf("got %+v, want the first id %q", all[0], first)
		}
	}
	if _, ok := read(deliveryStable, uuid[:15]); ok {
		t.Error("a truncated stable id is accepted")
	}
	older, _ := read(0, "x")
	if id, err := older[0].StableID(); err != ErrNoStableID {
		t.Errorf("without a stable id, StableID returns %q and %v", id, err)
	}
}

func TestAnUnreadableResultDelaysNoOtherCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for otherEnded, want := range map[bool]time.Duration{true: 0, false: errorPause} {
			unreadable, began := &awaited{err: &Error{Kind: ResultUnreadable}, ended: true}, time.Now()
			retryUnreadable(t.Context(), []*awaited{unreadable, {ended: otherEnded}})
			if paused := time.Since(began); paused != want || unreadable.ended { // This is virtual time.
				t.Errorf("beside a message with ended=%t, it paused for %v and left %+v", otherEnded, paused, unreadable)
			}
		}
	})
}
