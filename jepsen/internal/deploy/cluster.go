package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/fusefs"
	"github.com/spoolraft/spoolraft/test/support/dice"
	"github.com/spoolraft/spoolraft/test/support/proxy"
)

// Cluster is a set of nodes.
type Cluster interface {
	// Nodes returns the names of all nodes, including those that are down.
	Nodes() []string
	// Target returns the API addresses that clients use for the node.
	Target(node string) client.Target
	// Leader returns the name of the leader, or "" if no leader is known.
	Leader(ctx context.Context) string
	// Ready returns nil if the node is running, knows a leader and is a voter.
	Ready(ctx context.Context, node string) error
	// Running reports whether the node is running or paused.
	Running(node string) bool
	// Kill terminates the node immediately.
	Kill(node string) error
	// Stop shuts the node down gracefully.
	Stop(ctx context.Context, node string) error
	// Pause suspends or resumes the node.
	Pause(node string, paused bool) error
	// Start starts the node if it is down.
	Start(node string) error
	// Collect copies the nodes' logs into dir. If data is true, it also copies their data
	// directories.
	Collect(dir string, data bool) error
	// Close terminates all nodes and releases their resources.
	Close() error
}

// Isolator is a cluster that can disconnect a node from its peers and reconnect it.
type Isolator interface {
	Isolate(node string, isolated bool) error
}

// Networked is a cluster with a proxy on every link. The proxy mesh treats all API clients as one party,
// which is named [Clients].
type Networked interface {
	Mesh() *proxy.Mesh
}

// Clients is the name that stands for all API clients in a proxy mesh.
const Clients = "clients"

// Disked is a cluster whose disks can lose power, fill up and hang.
type Disked interface {
	// HasDisks returns an error if the cluster was started without disks that can simulate faults.
	HasDisks() error
	// PowerLoss kills the nodes simultaneously. Each write that they have not fsynced survives with
	// probability keep, and is otherwise discarded.
	PowerLoss(nodes []string, keep float64, d dice.Dice) error
	// HangSyncs blocks or unblocks fsync on the node's disk.
	HangSyncs(node string, hung bool) error
	// HangAt blocks all fsyncs, starting with the next fsync of the file. The returned channel
	// is closed when that fsync begins.
	HangAt(node, file string) (reached <-chan struct{})
	// BreakSyncs makes fsync fail on the node's disk, or work again.
	BreakSyncs(node string, broken bool) error
	// LeaveFree sets the free space on the node's disk. A value of -1 restores the real amount.
	LeaveFree(node string, bytes int64) error
	// RotPayloads flips the chosen bits in each payload file while the node runs, and returns
	// the number of bits flipped.
	RotPayloads(node string, choose func(content []byte) []fusefs.Flip) (int, error)
}

// Clocked is a cluster that can shift the clocks of its nodes.
type Clocked interface {
	SetClock(node string, offset time.Duration) error
}

// Stored is a cluster that can modify a node's data directory. Each method first kills the node, and does
// not restart it.
type Stored interface {
	// FlipBit flips one bit in a file and returns a description of the bit's location. It chooses a file whose
	// name, relative to the data directory, matches the pattern path.
	FlipBit(node string, path *regexp.Regexp, d dice.Dice) (where string, err error)
	// Wipe empties the data directory.
	Wipe(node string) error
	// Save makes a copy of the data directory, which replaces any earlier copy.
	Save(node string) error
	// PutBack replaces the data directory with the saved copy.
	PutBack(node string) error
}

// Clonable is a cluster that can run a second instance of a node.
type Clonable interface {
	// Clone starts a second instance of the node on the copy that [Stored.Save] made. The clone has the same
	// name as the node, but different addresses. Clone returns two functions: ready returns nil if the clone
	// is ready, and end terminates the clone permanently.
	Clone(node string) (ready func(context.Context) error, end func() error, err error)
}

// Movable is a cluster that can assign new addresses to a node. Move kills the node and does
// not restart it.
type Movable interface {
	Move(node string) error
}

// Growable is a cluster that can add nodes, remove nodes and transfer leadership, as an
// operator would.
type Growable interface {
	// Add creates a new node with an empty data directory, but does not start it.
	Add() (node string, err error)
	// Retire removes the node from the cluster, terminates it and empties its data directory. If permanent is
	// true, the node can never be started again. The result byItself reports whether the node exited without
	// being killed, as a removed node should. If the cluster refuses the removal, Retire returns ErrRefused
	// and the node keeps running.
	Retire(ctx context.Context, node string, permanent bool) (byItself bool, err error)
	// Transfer asks the cluster to transfer leadership to the node, and returns the response
	// status.
	Transfer(ctx context.Context, node string) (response string, err error)
}

// Versioned is a cluster whose nodes can run either of two server versions.
type Versioned interface {
	// HasVersions returns an error if only one version is available.
	HasVersions() error
	// SwitchVersion selects the other version for the node's next start, and returns a
	// description of the change. A node that joins with an empty directory always starts with
	// the newer version.
	SwitchVersion(node string) (which string)
}

// ErrRefused means that the cluster rejected an operator's request.
var ErrRefused = errors.New("refused")

// Exit describes an unexpected exit of a node.
type Exit struct {
	Node   string
	At     time.Time
	Detail string
}

// Supervised is a cluster that restarts nodes that exit unexpectedly, and records these exits.
type Supervised interface {
	Exits() []Exit
}

// ErrNoMatch means that no file of the requested kind exists yet.
var ErrNoMatch = errors.New("no such file yet")

// AwaitReady waits until every node is ready.
func AwaitReady(ctx context.Context, c Cluster) error {
	for _, node := range c.Nodes() {
		for {
			err := c.Ready(ctx, node)
			if err == nil {
				break
			}
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return fmt.Errorf("node %s is not ready: %w", node, err)
			}
		}
	}
	return nil
}

// probe is the HTTP client for health checks and metrics.
var probe = &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// get sends a GET request with the probe client.
func get(ctx context.Context, url string) (status int, body string, err error) {
	return request(ctx, probe, http.MethodGet, url)
}

func request(ctx context.Context, client *http.Client, method, url string) (status int, body string, err error) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Authorization", "Bearer jepsen")
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 4<<20))
	return resp.StatusCode, string(text), err
}

// readyAt returns nil if the node's /readyz endpoint responds with 200.
func readyAt(ctx context.Context, url string) error {
	status, body, err := get(ctx, url+"/readyz")
	if err != nil {
		return err
	}
	if status != http.StatusOK {
		return fmt.Errorf("status %d: %.200s", status, body)
	}
	return nil
}

// leaderLine matches the metric with which a node reports that it is the leader.
var leaderLine = regexp.MustCompile(`(?m)^spoolraft_raft_(is_)?leader(\{[^}]*\})? 1$`)

// leadsAt reports whether the node's metrics show that it is the leader.
func leadsAt(ctx context.Context, url string) bool {
	status, body, err := get(ctx, url+"/metrics")
	return err == nil && status == http.StatusOK && leaderLine.MatchString(body)
}
