package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// Cluster is the part of a node that administers the cluster. A failed change returns a
// *[ClusterRefusal], or one of the errors of a [Broker].
type Cluster interface {
	// Overview returns the leader's view of the cluster, or this node's view if the leader is
	// unreachable.
	Overview(ctx context.Context) ClusterOverview
	// Remove permanently removes a node from the cluster. If instance is not empty, it must match the node's
	// instance id, the random id that was created with its data directory. Remove and Transfer must limit their
	// own time, because only the cluster knows how long an election takes on its hardware.
	Remove(ctx context.Context, node, instance string) error
	// Transfer transfers leadership to a node, or to any suitable node if to is empty. It
	// returns the new leader.
	Transfer(ctx context.Context, to string) (leader string, err error)
	// Backup returns the state of the whole cluster, including every change that was acknowledged earlier. The
	// cluster keeps serving requests while the caller writes the backup.
	Backup(ctx context.Context) (io.WriterTo, error)
	// ConfirmBackup records that a backup was stored just now, by a job with this interval, or 0 if that is unknown.
	ConfirmBackup(interval time.Duration)
	// DiskReserve returns the disk space that must stay free for this node to accept sends.
	DiskReserve() uint64
	// FinishUpgrade makes a held upgrade permanent, and returns the log version that the cluster has adopted.
	FinishUpgrade(ctx context.Context) (fsm.Version, error)
	// Missing returns the members that this node has not heard from recently.
	Missing() []string
}

// ClusterRefusal is a cluster change that was not applied and never will be. Kind is one of the
// API's error kinds, and Message is a complete sentence.
type ClusterRefusal struct{ Kind, Node, Message string }

func (r *ClusterRefusal) Error() string { return r.Message }

// ClusterOverview is the response to GET /v1/cluster.
type ClusterOverview struct {
	ClusterID string        `json:"clusterId,omitempty"`
	Term      uint64        `json:"term"`
	Leader    string        `json:"leader,omitempty"`
	SeenBy    string        `json:"seenBy"`
	Voters    int           `json:"voters"`
	Well      int           `json:"votersWell"`
	Healthy   bool          `json:"healthy"`
	MayFail   int           `json:"mayFail"`
	Warnings  []string      `json:"warnings,omitempty"`
	Nodes     []ClusterNode `json:"nodes"`

	WarningDetails []warning.Warning `json:"warningDetails,omitempty"`

	BackupAgeMs int64 `json:"backupAgeMs,omitempty"` // -1 if no backup was confirmed, and 0 if the node keeps no record
}

// ClusterNode describes one node of a cluster. Unknown values are omitted.
type ClusterNode struct {
	Name          string `json:"name"`
	Instance      string `json:"instance"`
	Role          string `json:"role"`
	Reachable     bool   `json:"reachable"`
	LastContactMs int64  `json:"lastContactMs"` // -1 if there has been no contact

	PeerAddress   string `json:"peerAddress,omitempty"`
	APIAddress    string `json:"apiAddress,omitempty"`
	GossipAddress string `json:"gossipAddress,omitempty"`
	Version       string `json:"version,omitempty"`

	AppliedIndex  uint64 `json:"appliedIndex,omitempty"`
	CommitIndex   uint64 `json:"commitIndex,omitempty"`
	LagEntries    uint64 `json:"lagEntries"`
	ClockOffsetMs int64  `json:"clockOffsetMs"`
	StateIndex    uint64 `json:"stateIndex,omitempty"`
	StateHash     string `json:"stateHash,omitempty"`
	Diverged      bool   `json:"diverged"`
	DiskFull      bool   `json:"diskFull"`
	Outdated      bool   `json:"outdated,omitempty"`

	Full            string `json:"full,omitempty"`
	MemoryBytes     int64  `json:"memoryBytes,omitempty"`
	MemoryUsedBytes int64  `json:"memoryUsedBytes,omitempty"`
	DiskBytes       uint64 `json:"diskBytes,omitempty"`
	DiskFreeBytes   uint64 `json:"diskFreeBytes,omitempty"`

	MissingPayloadBytes int64 `json:"missingPayloadBytes,omitempty"`

	Behind       string `json:"behind,omitempty"`
	BehindDetail string `json:"behindDetail,omitempty"`
}

type transferJSON struct {
	Leader string `json:"leader"`
}

// maxNodeBytes is the length limit of a node's name.
const maxNodeBytes = 64

func validNode(name string) bool {
	for i := range len(name) {
		switch b := name[i]; {
		case b >= 'a' && b <= 'z', b >= 'A' && b <= 'Z', b >= '0' && b <= '9', b == '_', b == '.', b == '-':
		default:
			return false
		}
	}
	return name != "" && len(name) <= maxNodeBytes
}

// readNode validates the node name in the request's URL path, and stores it in c.node.
func (c *request) readNode() *problem {
	if c.s.cluster == nil {
		return problemPathNotFound
	}
	for _, name := range c.ec.ParamValues() {
		if c.node = c.unescaped(name); !validNode(c.node) {
			return badRequest("The node name in the path must have 1 to %d characters from A-Z a-z 0-9 _ . -", maxNodeBytes)
		}
	}
	return nil
}

func clusterOverview(c *request) *problem {
	ctx, cancel := context.WithTimeout(context.Background(), brokerTimeout)
	defer cancel()
	overview := c.s.cluster.Overview(ctx)
	c.s.warnOfExpiringKeys(&overview)
	c.respondJSON(http.StatusOK, overview)
	return nil
}

// removeNode removes a node from the cluster. The removal continues if the client disconnects.
func removeNode(c *request) *problem {
	if err := c.s.cluster.Remove(c.permitted(context.Background()), c.node, c.query.instance); err != nil {
		return problemOfClusterError(err)
	}
	c.respond(http.StatusNoContent)
	return nil
}

func transferLeadership(c *request) *problem {
	leader, err := c.s.cluster.Transfer(c.permitted(context.Background()), c.query.to)
	if err != nil {
		return problemOfClusterError(err)
	}
	c.respondJSON(http.StatusOK, transferJSON{leader})
	return nil
}

// problemOfClusterError returns the response to a failed cluster change.
func problemOfClusterError(err error) *problem {
	if r, ok := errors.AsType[*ClusterRefusal](err); ok {
		return problemOfRefusal(r)
	}
	if p := problemOfError(err); p != problemUnconfirmed {
		return p
	}
	return problemClusterUnconfirmed
}
