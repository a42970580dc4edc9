package client

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// slowNode accepts sends in virtual time. Buffers take each body at once, and pass it on at a fixed rate.
type slowNode struct {
	rate      int           // in bytes per second
	bodyLimit time.Duration // if set, a body that takes longer gets 408, as from a proxy
	hung      bool
	stored    []byte // the last byte of each item of a batch
}

func (n *slowNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	switch takes := time.Duration(len(body)) * time.Second / time.Duration(n.rate); {
	case n.hung:
		<-r.Context().Done()
	case r.Method == http.MethodHead:
	case n.bodyLimit > 0 && takes > n.bodyLimit:
		sleep(r.Context(), n.bodyLimit)
		http.Error(w, `{"message": "Too slow."}`, http.StatusRequestTimeout)
	case sleep(r.Context(), takes):
		items, _ := readBatch(body, batchSends, func(s *scan) byte { return s.text[len(s.text)-1] })
		n.stored = append(n.stored, items...)
		w.Header().Set(headerID, "1-1")
		_, _ = w.Write(appendBatch(nil, batchOutcomes, indexes(len(items)), func(b []byte, _ int) []byte {
			return append(binary.AppendUvarint(b, http.StatusCreated), 0)
		}))
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (n *slowNode) client(t *testing.T, timeout time.Duration) *Client {
	c, err := New(Config{Nodes: []string{"http://a.invalid"}, Transport: n, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	c.sessions.notBefore = time.Now().Add(time.Hour) // These nodes issue no tickets.
	return c
}

func TestSlowUpload(t *testing.T) {
	for name, tt := range map[string]struct {
		hung           bool
		timeout, takes time.Duration
		want           error
	}{
		"by default it may take long": {takes: 100 * time.Second},
		"a chosen timeout applies":    {timeout: time.Minute, takes: time.Minute, want: context.DeadlineExceeded},
		"a hung node is left in time": {hung: true, takes: DefaultTimeout, want: context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			node, start := &slowNode{rate: 10_000, hung: tt.hung}, time.Now()
			_, err := node.client(t, tt.timeout).Send(t.Context(), "q", Message{Payload: make([]byte, 1_000_000)})
			if !errors.Is(err, tt.want) || time.Since(start) != tt.takes {
				t.Errorf("%s: %v after %v", name, err, time.Since(start))
			}
		})
	}
}

// An upload is not given up in favor of a retry for which there is no time.
func TestSlowUploadWithShortRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := (&slowNode{rate: 10_000}).client(t, 0).WithRetries(DefaultTimeout, DefaultTimeout, nil)
		if _, err := c.Send(t.Context(), "q", Message{Key: "k", Payload: make([]byte, 1_000_000)}); err != nil {
			t.Error(err)
		}
	})
}

// A batch arrives whole and in order, even if its first request is too large for a limit on time.
func TestBatchesShrinkToFitTheLink(t *testing.T) {
	for name, tt := range map[string]struct {
		node    slowNode
		timeout time.Duration
	}{
		"a proxy's limit":    {node: slowNode{rate: 5000, bodyLimit: 30 * time.Second}},
		"the client's limit": {node: slowNode{rate: 50_000}, timeout: 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var messages []Message
			var want []byte
			for i := range 100 {
				m := Message{Group: "g", Payload: slices.Repeat([]byte{byte(i)}, 10_000)}
				if tt.timeout > 0 { // Only a send with a key may be repeated after a timeout.
					m.Key = strconv.Itoa(i)
				}
				messages, want = append(messages, m), append(want, byte(i))
			}
			if _, err := tt.node.client(t, tt.timeout).SendBatch(t.Context(), "q", messages); err != nil || !slices.Equal(tt.node.stored, want) {
				t.Errorf("%s: stored %v, %v", name, tt.node.stored, err)
			}
		})
	}
}

// distantNode renews leases for a minute, and takes a second to respond.
type distantNode struct{}

func (distantNode) RoundTrip(r *http.Request) (*http.Response, error) {
	sleep(r.Context(), time.Second)
	w := httptest.NewRecorder()
	w.Header().Set(headerRemaining, "60000")
	_, _ = w.Write(appendBatch(nil, batchOutcomes, indexes(2), func(b []byte, i int) []byte {
		const serverNowMs = 1_000_000
		b = append(binary.AppendUvarint(b, http.StatusNoContent), outcomeLeaseExpiresAt)
		return binary.AppendUvarint(b, uint64(serverNowMs+60_000+i*1_000))
	}))
	return w.Result(), nil
}

func TestSharedRenewalsTakeOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{Nodes: []string{"http://a.invalid"}, Transport: distantNode{}})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		for i, r := range c.renewAll(t.Context(), []string{"a", "b"}, 0, false) {
			if r.err != nil || time.Since(start) != time.Second || time.Until(r.end) != time.Minute+time.Duration(i)*time.Second {
				t.Errorf("%+v after %v", r, time.Since(start))
			}
		}
	})
}
