package client

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// limitedNode is an unreliable node behind a proxy that limits the size of bodies.
type limitedNode struct {
	slowNode
	limit  int64
	random *rand.Rand
}

func (n *limitedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case r.ContentLength > n.limit:
		http.Error(w, `{"message": "Request size limit exceeded"}`, http.StatusRequestEntityTooLarge)
	case n.random.IntN(10) == 0:
		w.Header().Set("Retry-After", "1")
		http.Error(w, `{"message": "No leader."}`, http.StatusServiceUnavailable)
	default:
		return n.slowNode.RoundTrip(r)
	}
	return w.Result(), nil
}

// Whatever the limit, each result says what became of its message, and no group has a gap.
func TestGeneratedBatchesBehindAProxy(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			node := &limitedNode{slowNode{rate: 1 << 30}, 300 << random.IntN(8), random}
			retries := seed%2 == 0
			c, _ := New(Config{Nodes: []string{"http://a.invalid"}, Transport: node, RetryFor: map[bool]time.Duration{true: time.Hour, false: -1}[retries]})
			messages := make([]Message, 1+random.IntN(200))
			for i := range messages {
				messages[i] = Message{Payload: bytes.Repeat([]byte{byte(i)}, 1<<random.IntN(12)), Group: strings.Repeat("g", random.IntN(4))}
			}
			results, _ := c.SendBatch(t.Context(), "q", messages)
			var stored []byte
			failedGroups := map[string]bool{}
			for i, m := range messages {
				err := results[i].Err
				possible := int64(len(m.Payload)) < node.limit && !failedGroups[m.Group]
				if err == nil && !possible || err != nil && possible && retries || errors.Is(err, Unknown) {
					t.Fatalf("seed %d: message %d of %d bytes got %v", seed, i, len(m.Payload), err)
				}
				if err == nil {
					stored = append(stored, byte(i))
				} else {
					failedGroups[m.Group] = m.Group != ""
				}
			}
			if !bytes.Equal(stored, node.stored) {
				t.Errorf("seed %d: the results list %v, but the node has %v", seed, stored, node.stored)
			}
		})
	}
}
