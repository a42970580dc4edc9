package client

import (
	"context"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Cluster is the status of a cluster.
type Cluster struct {
	ClusterID string `json:"clusterId"`
	Term      uint64 `json:"term"`
	Leader    string `json:"leader"` // empty if no leader is known
	SeenBy    string `json:"seenBy"` // the node that produced this status
	Voters    int    `json:"voters"`
	Well      int    `json:"votersWell"` // the number of healthy voters
	Healthy   bool   `json:"healthy"`    // whether there is a leader and a healthy quorum
	MayFail   int    `json:"mayFail"`    // how many more voters can fail without losing the quorum
	Nodes     []Node `json:"nodes"`

	Warnings []string `json:"warnings"` // descriptions of problems that need an operator

	// WarningDetails has the same warnings with their kinds, by which a program can recognize them.
	WarningDetails []Warning `json:"warningDetails"`

	// BackupAgeMs is the time since the last [Client.ConfirmBackup]. It is -1 if there was none, and 0 if the node keeps no record.
	BackupAgeMs int64 `json:"backupAgeMs,omitempty"`
}

// Warning is a problem of a [Cluster].
type Warning struct {
	Kind string `json:"kind"` // such as "split_brain", or "unknown" if a node of 0.11.0 has reported it
	Text string `json:"text"` // the problem and its remedy, in words that may change
}

// Node is the status of one node of a [Cluster]. Unknown values are zero.
type Node struct {
	Name          string `json:"name"`
	Instance      string `json:"instance"`
	Role          string `json:"role"`
	Reachable     bool   `json:"reachable"`
	LastContactMs int64  `json:"lastContactMs"` // -1 if there has been no contact yet
	PeerAddress   string `json:"peerAddress"`
	APIAddress    string `json:"apiAddress"`
	GossipAddress string `json:"gossipAddress"`
	Version       string `json:"version"`
	AppliedIndex  uint64 `json:"appliedIndex"`
	CommitIndex   uint64 `json:"commitIndex"`
	LagEntries    uint64 `json:"lagEntries"`
	ClockOffsetMs int64  `json:"clockOffsetMs"`
	StateIndex    uint64 `json:"stateIndex"` // the log index at which StateHash was computed
	StateHash     string `json:"stateHash"`
	Diverged      bool   `json:"diverged"`
	DiskFull      bool   `json:"diskFull"`
	Outdated      bool   `json:"outdated"` // whether the node's version is too old to read the log

	Full            string `json:"full"`            // the exhausted resource, "memory" or "disk"; empty if the node has capacity
	MemoryBytes     int64  `json:"memoryBytes"`     // the memory limit of the process
	MemoryUsedBytes int64  `json:"memoryUsedBytes"` // the memory in use
	DiskBytes       int64  `json:"diskBytes"`       // the size of the disk that holds the data directory
	DiskFreeBytes   int64  `json:"diskFreeBytes"`

	// MissingPayloadBytes is how much payload data the node must still fetch from its peers to
	// catch up.
	MissingPayloadBytes int64 `json:"missingPayloadBytes,omitempty"`

	// Behind is a one-word reason why the node lags behind the log, and BehindDetail is a
	// readable explanation. Both are empty if the node keeps up.
	Behind       string `json:"behind,omitempty"`
	BehindDetail string `json:"behindDetail,omitempty"`
}

// The roles of nodes.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter" // becomes a voter once it has caught up
	RoleJoining  = "joining"   // waits to be added to the cluster
)

const clusterPath = "/v1/cluster"

// Cluster returns the status of the cluster.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) {
	status, err := fetch[Cluster](ctx, c, call{method: http.MethodGet, path: clusterPath})
	if status.WarningDetails == nil {
		for _, text := range status.Warnings {
			status.WarningDetails = append(status.WarningDetails, Warning{Kind: "unknown", Text: text})
		}
	}
	return status, err
}

// Features lists the optional features that every node supports, such as "delivery" and "expiry".
func (c *Client) Features(ctx context.Context) ([]string, error) {
	body, err := fetch[struct{ Features []string }](ctx, c, call{method: http.MethodGet, path: "/v1/features"})
	return body.Features, err
}

// Backup starts an online backup of the whole cluster and returns it as a stream, which the
// caller must close. Only the trailer at the end of the backup proves that it is complete.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	a, err := c.do(ctx, call{method: http.MethodGet, path: clusterPath + "/backup", stream: true})
	if err != nil {
		return nil, err
	}
	return a.stream, nil
}

// ConfirmBackup tells the cluster that a backup is safely stored. The status and a metric show the time of
// the confirmation, so that an operator notices when backups stop.
func (c *Client) ConfirmBackup(ctx context.Context) error { return c.ConfirmBackupEvery(ctx, 0) }

// ConfirmBackupEvery is like [Client.ConfirmBackup], for a job that runs at the given interval. The status then warns
// once the job has missed two intervals, instead of after a day.
func (c *Client) ConfirmBackupEvery(ctx context.Context, interval time.Duration) error {
	header := http.Header{}
	if interval > 0 {
		header.Set("Spoolraft-Backup-Interval", strconv.FormatFloat(math.Ceil(interval.Seconds()), 'f', 0, 64))
	}
	_, err := c.do(ctx, call{effect: once, method: http.MethodPost, path: clusterPath + "/backup/confirm", header: header, read: noBody(http.StatusNoContent)})
	return err
}

// open makes one attempt at a request whose response may be large and slow, and returns the
// body as a stream.
func (c *Client) open(ctx context.Context, node string, k call) (*response, *Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	// The timeout applies only until the response headers arrive.
	late := time.AfterFunc(c.config.StallTimeout, func() { cancel(context.DeadlineExceeded) })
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
		return &response{status: res.StatusCode, header: res.Header, stream: stream{res.Body, cancel}}, nil
	}
	defer cancel(nil)
	defer res.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxResponseBytes)) // A partial body is enough for the error message.
	return nil, responseError(&response{status: res.StatusCode, header: res.Header, body: body}, false)
}

// stream is a response body that cancels its request's context when it is closed.
type stream struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (s stream) Close() error {
	defer s.cancel(nil)
	return s.ReadCloser.Close()
}

// RemoveNode removes a node from the cluster permanently. If instance is not empty, the node
// must have that instance id, so that the request cannot remove a replacement with the same
// name.
func (c *Client) RemoveNode(ctx context.Context, node, instance string) error {
	q := url.Values{}
	set(q, "instance", instance)
	_, err := c.do(ctx, call{effect: onceWith(instance), method: http.MethodDelete, path: clusterPath + "/nodes/" + url.PathEscape(node), query: q,
		read: noBody(http.StatusNoContent)})
	return err
}

// TransferLead transfers leadership to the node that the to argument names, or to any suitable node if
// that argument is empty. It returns the new leader's name.
func (c *Client) TransferLead(ctx context.Context, to string) (leader string, err error) {
	q := url.Values{}
	set(q, "to", to)
	a, err := fetch[struct{ Leader string }](ctx, c, call{effect: everyTime, method: http.MethodPost, path: clusterPath + "/transfer", query: q})
	return a.Leader, err
}

// FinishUpgrade makes a held upgrade permanent, and returns the cluster's log version. It is safe to repeat.
func (c *Client) FinishUpgrade(ctx context.Context) (logVersion int, err error) {
	a, err := fetch[struct{ LogVersion int }](ctx, c, call{effect: once, method: http.MethodPost, path: clusterPath + "/finish-upgrade"})
	return a.LogVersion, err
}
