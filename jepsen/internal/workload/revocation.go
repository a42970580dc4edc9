package workload

import (
	"context"
	"net/http"
	"sync"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// revocation is the workload that creates API keys, uses them, revokes them and keeps using them.
type revocation struct {
	mu      sync.Mutex
	waiting []string // keys that are not revoked yet
}

const (
	revocationQueue = "guarded"
	// keysInUse is how many keys exist before the oldest is revoked. A node that is cut off knows these, and
	// misses their revocations.
	keysInUse = 24
)

// Queues implements Workload.
func (*revocation) Queues() []Queue {
	return []Queue{{Name: revocationQueue, Settings: settings(3, 1000, 3600)}}
}

// Unit implements Workload.
func (w *revocation) Unit(ctx context.Context, s *Session) {
	key := s.name("key")
	if o := s.API.PutKey(requestContext(), s.anywhere(), s.Client, key); o.Outcome == history.OK {
		s.API.As(key).Send(requestContext(), s.anywhere(), s.Client, client.SendRequest{Queue: revocationQueue, Payload: key})
		w.mu.Lock()
		w.waiting = append(w.waiting, key)
		w.mu.Unlock()
	}
	if s.Dice.IntN(2) == 0 { // Leave messages that a revoked key could get.
		consume(ctx, s, revocationQueue)
	}
	if oldest, ok := w.takeOldest(); ok && revoke(ctx, s, oldest) {
		useEverywhere(s, oldest)
	}
}

func (w *revocation) takeOldest() (key string, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.waiting) <= keysInUse {
		return "", false
	}
	key, w.waiting = w.waiting[0], w.waiting[1:]
	return key, true
}

// revoke repeats a revocation until it has returned, and reports whether it did.
func revoke(ctx context.Context, s *Session, key string) bool {
	for {
		o := s.API.RevokeKey(requestContext(), s.anywhere(), s.Client, key)
		if o.Outcome == history.OK || o.Status == http.StatusNotFound {
			return true
		}
		if !backOff(ctx, o) {
			return false
		}
	}
}

// useEverywhere sends, receives and creates another key with a key, at all nodes at once.
func useEverywhere(s *Session, key string) {
	var requests sync.WaitGroup
	defer requests.Wait()
	api := s.API.As(key)
	for _, at := range s.Targets {
		name := key + "-at-" + at.Node
		requests.Go(func() {
			api.Send(requestContext(), at, s.Client, client.SendRequest{Queue: revocationQueue, Payload: name})
		})
		requests.Go(func() { api.Recv(requestContext(), at, s.Client, revocationQueue, 0) })
		requests.Go(func() { api.PutKey(requestContext(), at, s.Client, name) })
	}
}

// Finish implements Workload.
func (*revocation) Finish(context.Context, *Session) {}
