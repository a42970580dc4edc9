//go:build docker && linux

package compose

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

const (
	trafficQueue = "traffic"
	sendEvery    = 50 * time.Millisecond
	maxAttempts  = 40_000 // which take at least half an hour
)

// traffic sends keyed messages to a site's cluster, each attempt to a random node. A message's payload is its key.
type traffic struct {
	t       *testing.T
	cluster *client.Client // It fails over by itself.
	stop    func()

	mu   sync.Mutex
	ids  map[string]string // the id of each acknowledged key
	open string            // the key whose outcome is not yet known
}

// client returns a client for these nodes, with the admin key.
func (s *site) client(config client.Config, nodes ...string) *client.Client {
	s.t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.run("cat prod/ca.crt")))
	config.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	config.Key = s.run("cat prod/admin.key")
	for _, name := range nodes {
		config.Nodes = append(config.Nodes, "https://"+s.machines[name].address()+":8443")
	}
	c, err := client.New(config)
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

func (s *site) startTraffic() *traffic {
	s.t.Helper()
	s.run("spoolraft queue create %s --dedup-window 1d", trafficQueue)
	var nodes []*client.Client
	for _, name := range services {
		nodes = append(nodes, s.client(client.Config{RetryFor: -1, Timeout: 2 * time.Second}, name))
	}
	r := &traffic{t: s.t, cluster: s.client(client.Config{RetryFor: time.Minute}, services...), ids: map[string]string{}}
	ctx, cancel := context.WithCancel(s.t.Context())
	var sender sync.WaitGroup
	sender.Go(func() { r.send(ctx, nodes) })
	r.stop = func() {
		cancel()
		sender.Wait()
	}
	s.t.Cleanup(r.stop)
	return r
}

func keyed(key string) client.Message { return client.Message{Key: key, Payload: []byte(key)} }

func (r *traffic) send(ctx context.Context, nodes []*client.Client) {
	random := rand.New(rand.NewPCG(1, 1))
	pace := time.Tick(sendEvery)
	for attempt := 0; attempt < maxAttempts && ctx.Err() == nil; attempt++ {
		<-pace
		r.mu.Lock()
		key := fmt.Sprint("key-", len(r.ids))
		r.open = key
		r.mu.Unlock()
		sent, err := nodes[random.IntN(len(nodes))].Send(ctx, trafficQueue, keyed(key))
		if err == nil {
			r.mu.Lock()
			r.ids[key] = sent.ID
			r.open = ""
			r.mu.Unlock()
		}
	}
}

// acknowledged returns the id of each key that the cluster has acknowledged so far.
func (r *traffic) acknowledged() map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.ids)
}

// awaitProgress waits until the cluster has acknowledged further sends.
func (r *traffic) awaitProgress() {
	r.t.Helper()
	goal := len(r.acknowledged()) + progress
	await.UntilState(r.t, "further sends", func() (bool, int) {
		count := len(r.acknowledged())
		return count >= goal, count
	})
}

// account stops the traffic, and repeats every send. The cluster must remember each key but those in mayBeLost.
// Its queue must then hold exactly one message for each key.
func (r *traffic) account(mayBeLost func(key string) bool) {
	t := r.t
	t.Helper()
	r.stop()
	acknowledged := len(r.ids)
	lost := 0
	for key, id := range r.ids {
		sent := r.resend(key)
		switch {
		case !sent.Duplicate && mayBeLost(key):
			lost++
		case !sent.Duplicate || sent.ID != id:
			t.Errorf("%s was stored as %s, but a repeat gives %+v", key, id, sent)
		}
		r.ids[key] = sent.ID
	}
	if r.open != "" {
		r.ids[r.open] = r.resend(r.open).ID
	}
	for {
		batch, err := r.cluster.ReceiveBatch(t.Context(), trafficQueue, 100, 0)
		if err != nil {
			t.Fatal(err)
		}
		if len(batch) == 0 {
			break
		}
		for _, d := range batch {
			if key := string(d.Payload); r.ids[key] != d.ID {
				t.Errorf("%s arrived as %s, but is expected as %q", key, d.ID, r.ids[key])
			}
			delete(r.ids, string(d.Payload))
			if err := r.cluster.Ack(t.Context(), d.Lease); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(r.ids) > 0 {
		t.Errorf("these messages are missing: %v", r.ids)
	}
	t.Logf("Of %d acknowledged sends, %d were kept, and %d came after the restored backup and were sent again.", acknowledged, acknowledged-lost, lost)
}

func (r *traffic) resend(key string) client.Sent {
	r.t.Helper()
	sent, err := r.cluster.Send(r.t.Context(), trafficQueue, keyed(key))
	if err != nil {
		r.t.Fatal(err)
	}
	return sent
}
