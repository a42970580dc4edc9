package proxies

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var (
	webhooks = flag.Int("webhooks", 200, "the least number of webhooks during the rolling restarts")
	rounds   = flag.Int("rounds", 1, "the number of rolling restarts, and of killed leaders")
	binary   = flag.String("binary", "", "a server to test instead of this checkout's")
)

// webhook is one event, and what its sender saw.
type webhook struct {
	id       string
	queue    string // where it belongs; "" if the channel changed while it was open
	status   int
	response string
	atKill   bool // whether it was open while a node was killed
}

// provider sends each webhook once, on a new connection.
type provider struct {
	*site
	nodes []*parts.Node
	admin *client.Client

	secret, queue atomic.Value
	killing       atomic.Int64 // grows before and after each kill
	mu            sync.Mutex
	sent          []webhook
}

func startProvider(t *testing.T) *provider {
	testtier.Need(t, testtier.All, "starts HAProxy and a cluster")
	p, server := &provider{site: newSite(t, testtool.HAProxy)}, *binary
	if server == "" {
		server = parts.Build(t)
	}
	p.nodes = parts.NewNodes(t, server, p.dir, 3)
	var backends [3]backend
	for i, n := range p.nodes {
		backends[i] = backend{parts.FreeAddress(t), parts.RefusingAddress(t)}
		n.Flags = []string{"--insecure-any-key", "--tls", p.dir, "--https", backends[i].api}
		n.Env = []string{"SPOOLRAFT_SECRET_OLD=OLD", "SPOOLRAFT_TEST_SNAPSHOT_BYTES=262144"}
		n.Start(t)
	}
	var err error
	p.admin, err = client.New(client.Config{Nodes: parts.URLs(p.nodes), Key: "admin"})
	p.must(err)
	p.awaitLeader()
	p.start(backends)
	p.want(201, "PUT", queues+"first", "{}")
	p.want(201, "PUT", queues+"second", "{}")
	p.configure("first", "OLD")
	p.secret.Store("OLD")
	return p
}

// awaitLeader waits until the cluster is healthy, and returns its leader.
func (p *provider) awaitLeader() *parts.Node {
	for _, n := range p.nodes {
		n.AwaitReady(p)
	}
	leader := -1
	await.UntilState(p, "the cluster is healthy", func() (bool, error) {
		c, err := p.admin.Cluster(p.Context())
		leader = slices.IndexFunc(p.nodes, func(n *parts.Node) bool { return n.Name == c.Leader })
		return c.Healthy && leader >= 0, err
	})
	return p.nodes[leader]
}

func (p *provider) configure(queue string, secrets ...string) {
	for i, name := range secrets {
		secrets[i] = "${SPOOLRAFT_SECRET_" + name + "}"
	}
	list, _ := json.Marshal(secrets)
	p.queue.Store("")
	_, err := p.admin.PutChannel(p.Context(), "hook", fmt.Appendf(nil, `{"signature": {"form": "github", "secrets": %s},
		"deduplication": {"header": "X-GitHub-Delivery", "window_secs": 86400}, "steps": [{"enqueue": {"queue": %q}}]}`, list, queue))
	p.must(err)
	p.queue.Store(queue)
}

func (p *provider) post(id string) {
	queue, kills := p.queue.Load().(string), p.killing.Load()
	mac := hmac.New(sha256.New, []byte(p.secret.Load().(string)))
	mac.Write([]byte(id))
	r := p.request(p.Context(), "POST", p.api+"/v1/channels/hook/deliver", "", id)
	r.Header, r.Close = map[string][]string{"X-Github-Delivery": {id}, "X-Hub-Signature-256": {fmt.Sprintf("sha256=%x", mac.Sum(nil))}}, true
	w := webhook{id: id}
	w.status, w.response = p.do(r)
	w.atKill = kills%2 == 1 || kills != p.killing.Load()
	if queue == p.queue.Load() {
		w.queue = queue
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = append(p.sent, w)
}

func (p *provider) finished() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sent)
}

// sendDuring posts up to 50 webhooks a second while the operator works, and at least so many in all.
func (p *provider) sendDuring(least int, operate func()) {
	var done atomic.Bool
	var senders sync.WaitGroup
	defer senders.Wait()
	defer done.Store(true)
	open, first := make(chan struct{}, 20), len(p.sent)
	senders.Go(func() {
		pace := time.Tick(20 * time.Millisecond)
		for n := 0; n < least || !done.Load(); n++ {
			<-pace
			open <- struct{}{}
			senders.Go(func() {
				p.post(fmt.Sprint("event-", first+n))
				<-open
			})
		}
	})
	operate()
}

// stored returns the queue of each copy of each event.
func (p *provider) stored() map[string][]string {
	copies := map[string][]string{}
	for _, queue := range []string{"first", "second"} {
		for {
			d, err := p.admin.Receive(p.Context(), queue, 0)
			if p.must(err); d == nil {
				break
			}
			copies[string(d.Payload)] = append(copies[string(d.Payload)], queue)
		}
	}
	return copies
}

func TestWebhooksSurviveWithoutRetries(t *testing.T) {
	p := startProvider(t)
	restarts := func(n int) {
		for i := range n {
			p.nodes[i%len(p.nodes)].Restart(t)
			p.awaitLeader()
		}
	}
	for _, n := range p.nodes {
		n.Env = append(n.Env, "SPOOLRAFT_SECRET_NEW=NEW")
	}
	before := (*rounds + 1) / 2
	p.sendDuring(*webhooks/2, func() {
		restarts(before * len(p.nodes))
		p.configure("first", "OLD", "NEW")
		p.secret.Store("NEW")
	})
	p.sendDuring(*webhooks/2, func() {
		p.configure("second", "NEW")
		restarts(max(1, (*rounds-before)*len(p.nodes)))
	})
	graceful := len(p.sent)
	for range *rounds {
		p.sendDuring(0, func() {
			leader := p.awaitLeader()
			sent := p.finished()
			await.Until(t, "webhooks flow", func() bool { return p.finished() > sent+20 })
			p.killing.Add(1)
			leader.Kill()
			p.killing.Add(1)
			leader.Start(t)
			p.awaitLeader()
		})
	}

	copies, cut := p.stored(), 0
	for _, w := range p.sent {
		in := copies[w.id]
		cutOff := w.atKill && w.status == 502 && !json.Valid([]byte(w.response)) // The response is HAProxy's.
		switch {
		case len(in) > 1, len(in) == 1 && w.queue != "" && in[0] != w.queue:
			t.Errorf("%s is doubled or misplaced: it is in %q", w.id, in)
		case cutOff:
			cut++
		case w.status != 200 || len(in) == 0:
			t.Errorf("%s failed with %d %.100q, and is in %q", w.id, w.status, w.response, in)
		}
	}
	t.Logf("%d webhooks met the restarts and %d the kills, of which %d were open at a killed node", graceful, len(p.sent)-graceful, cut)
}
