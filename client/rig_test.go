package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/faults"
)

// address is the API address of a single-node cluster with fault injection. All tests and
// examples share the node, and each uses its own queues.
var address string

var sharedNode *node

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "spoolraft-client-")
	if err != nil {
		panic(err)
	}
	nodes, err := startCluster(dir, 1)
	if err != nil {
		panic(err)
	}
	sharedNode = nodes[0]
	address = sharedNode.URL
	code := m.Run()
	nodes[0].stop()
	os.RemoveAll(dir)
	os.Exit(code)
}

// node is an in-process node whose API is behind a fault injector.
type node struct {
	*httptest.Server
	member *cluster.Node
}

func startCluster(dir string, size int) (nodes []*node, err error) {
	hub := discovery.NewHub()
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		member, err := cluster.Start(context.Background(), cluster.Config{
			NodeID: id, DataDir: filepath.Join(dir, id), PeerListen: "127.0.0.1:0", Discovery: hub.Service(), Expect: size,
		})
		if err != nil {
			return nil, err
		}
		api, err := httpapi.New(httpapi.Config{Broker: member, AnyKey: true})
		if err != nil {
			return nil, err
		}
		server := httptest.NewUnstartedServer(nil)
		server.Config = api.HTTPServer()
		server.Config.Handler = faults.New(slog.New(slog.DiscardHandler)).Wrap(api)
		server.Start()
		nodes = append(nodes, &node{server, member})
	}
	for _, n := range nodes {
		if err := eventually(context.Background(), n.member.Ready); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// eventually repeats try until it succeeds. After a minute it returns the error.
func eventually(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

func (n *node) stop() {
	n.CloseClientConnections()
	n.Close()
	_ = n.member.Shutdown(context.Background()) // The node's data is temporary, so an error does not matter.
}

// newClient returns a client of the shared node.
func newClient(t testing.TB, change ...func(*client.Config)) *client.Client {
	t.Helper()
	config := client.Config{Nodes: []string{address}, Key: "test"}
	for _, f := range change {
		f(&config)
	}
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// newQueue creates a queue for this test, with deduplication enabled.
func newQueue(t testing.TB, c *client.Client, settings client.Settings) string {
	t.Helper()
	name := strings.ReplaceAll(t.Name(), "/", ":")
	if settings.DedupWindowSeconds == nil {
		settings.DedupWindowSeconds = new(3600)
	}
	if _, err := c.CreateQueue(t.Context(), name, settings); err != nil {
		t.Fatal(err)
	}
	return name
}

// fault adds a fault rule to the shared node. A test's rules should name its own queue.
func fault(t testing.TB, c *client.Client, rule client.FaultRule) string {
	t.Helper()
	added, err := c.AddFault(t.Context(), rule)
	if err != nil {
		t.Fatal(err)
	}
	return added.ID
}

// scriptedServer starts a server that uses the handlers in order and then repeats the last one. It
// also counts the requests. It has no tickets, and neither counts nor scripts the request for one.
func scriptedServer(t testing.TB, all ...http.HandlerFunc) (address string, calls *atomic.Int32) {
	t.Helper()
	calls = new(atomic.Int32)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path == "/v1/features" {
			return
		}
		all[min(int(calls.Add(1)), len(all))-1](w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL, calls
}
