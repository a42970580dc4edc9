package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Cluster is how a cluster is.
type Cluster struct {
	ClusterID string `json:"clusterId"`
	Term      uint64 `json:"term"`
	Leader    string `json:"leader"`     // "": none is known
	SeenBy    string `json:"seenBy"`     // whose view it is
	Voters    int    `json:"voters"`     //
	Well      int    `json:"votersWell"` // of them
	Healthy   bool   `json:"healthy"`    // there is a leader, and a majority is well
	MayFail   int    `json:"mayFail"`    // how many more voters
	Nodes     []Node `json:"nodes"`

	Warnings []string `json:"warnings"` // what somebody has to look after, in sentences
}

// Node is one of a [Cluster]. What is not known of it is zero.
type Node struct {
	Name          string `json:"name"`
	Instance      string `json:"instance"`
	Role          string `json:"role"`
	Reachable     bool   `json:"reachable"`
	LastContactMs int64  `json:"lastContactMs"` // -1: none yet
	PeerAddress   string `json:"peerAddress"`
	APIAddress    string `json:"apiAddress"`
	GossipAddress string `json:"gossipAddress"`
	Version       string `json:"version"`
	AppliedIndex  uint64 `json:"appliedIndex"`
	CommitIndex   uint64 `json:"commitIndex"`
	LagEntries    uint64 `json:"lagEntries"`
	ClockOffsetMs int64  `json:"clockOffsetMs"`
	StateIndex    uint64 `json:"stateIndex"` // after which entry the state had the hash
	StateHash     string `json:"stateHash"`
	Diverged      bool   `json:"diverged"`
	DiskFull      bool   `json:"diskFull"`
	Outdated      bool   `json:"outdated"` // its version can't read the log any more

	Full            string `json:"full"`            // what it has too little of to store more: memory or disk; "": neither
	MemoryBytes     int64  `json:"memoryBytes"`     // that its process may use
	MemoryUsedBytes int64  `json:"memoryUsedBytes"` // that it keeps
	DiskBytes       int64  `json:"diskBytes"`       // of the disk of its data
	DiskFreeBytes   int64  `json:"diskFreeBytes"`

	// MissingPayloadBytes is what the node has yet to fetch from the others before it has caught up.
	MissingPayloadBytes int64 `json:"missingPayloadBytes,omitempty"`

	// Behind says why the node does not keep up with the log, in one word, and BehindDetail says it
	// for people. Both are empty if it does.
	Behind       string `json:"behind,omitempty"`
	BehindDetail string `json:"behindDetail,omitempty"`
}

// The roles of nodes.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter" // catches up, and gets a vote then
	RoleJoining  = "joining"   // waits to be taken in
)

const clusterPath = "/v1/cluster"

// Cluster tells how the cluster is.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) {
	return fetch[Cluster](ctx, c, call{method: http.MethodGet, path: clusterPath})
}

// Features lists the optional features that every node supports, such as "delivery" and "expiry".
func (c *Client) Features(ctx context.Context) ([]string, error) {
	body, err := fetch[struct{ Features []string }](ctx, c, call{method: http.MethodGet, path: "/v1/features"})
	return body.Features, err
}

// Backup begins to save the whole cluster while it runs, and returns the bytes, which
// only their own end proves to be all. The caller closes it.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	a, err := c.do(ctx, call{method: http.MethodGet, path: clusterPath + "/backup", stream: true})
	if err != nil {
		return nil, err
	}
	return a.stream, nil
}

// open makes a call once whose answer may be large and take long.
func (c *Client) open(ctx context.Context, node string, k call) (*answer, *Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(c.config.Timeout, func() { cancel(context.DeadlineExceeded) }) // of the beginning only
	req, err := c.request(ctx, node, k)
	if err != nil {
		cancel(err)
		return nil, invalid(err)
	}
	res, err := c.exchange(req)
	late.Stop()
	if err != nil {
		cancel(err)
		return nil, lost(err, false, false)
	}
	if res.StatusCode == http.StatusOK && res.Header.Get("Content-Type") == typePayload {
		return &answer{status: res.StatusCode, header: res.Header, stream: stream{res.Body, cancel}}, nil
	}
	defer cancel(nil)
	defer res.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxAnswerBytes)) // as much as came explains it
	return nil, answerError(&answer{status: res.StatusCode, header: res.Header, body: body}, false)
}

// stream is the body of an answer whose context ends with it.
type stream struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (s stream) Close() error {
	defer s.cancel(nil)
	return s.ReadCloser.Close()
}

// RemoveNode takes a node out of the cluster for good. Where an instance is given,
// only the node that has it, so that the call can't hit one that came since.
func (c *Client) RemoveNode(ctx context.Context, node, instance string) error {
	q := url.Values{}
	set(q, "instance", instance)
	_, err := c.do(ctx, call{effect: onceWith(instance), method: http.MethodDelete, path: clusterPath + "/nodes/" + url.PathEscape(node), query: q,
		read: noBody(http.StatusNoContent)})
	return err
}

// TransferLead moves the lead to a node, or where none is named to one that is fit
// for it, and names the new leader.
func (c *Client) TransferLead(ctx context.Context, to string) (leader string, err error) {
	q := url.Values{}
	set(q, "to", to)
	a, err := fetch[struct{ Leader string }](ctx, c, call{effect: everyTime, method: http.MethodPost, path: clusterPath + "/transfer", query: q})
	return a.Leader, err
}
