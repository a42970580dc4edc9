package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
)

const (
	IdentityFile = "node.json"
	lockFile     = "lock"

	// A data directory has FirstFormat until it records a log version.
	FirstFormat = 1
	LastFormat  = 2

	// fencedFormat is only read. It marks a directory that is being replaced, waits, is isolated or was reset,
	// which other fields say too. A new format must not take its number.
	fencedFormat = 3
)

// Identity holds the facts about a node that are stored in its data directory.
type Identity struct {
	Format         int         `json:"format"`
	NodeID         string      `json:"nodeId"`
	InstanceID     string      `json:"instanceId"` // generated when the directory is created
	ClusterID      string      `json:"clusterId,omitempty"`
	InitialMembers []member.ID `json:"founders,omitempty"` // the cluster's initial members; cleared once this node has bootstrapped
	Bootstrapped   bool        `json:"bootstrapped,omitempty"`
	Joining        bool        `json:"joining,omitempty"`   // the node has asked to join and is not a member yet
	Strict         bool        `json:"strict,omitempty"`    // only written: after a rollback, the previous release checks its settings less strictly without it
	Private        bool        `json:"private,omitempty"`   // whether the node has only ever listened on loopback
	Started        int64       `json:"started,omitempty"`   // the number that identifies the node's latest start, normally the time of that start in Unix milliseconds; see [Identity.start]
	Starts         []int64     `json:"starts,omitempty"`    // the values of Started for the node's recent starts, oldest first
	Removed        bool        `json:"removed,omitempty"`   // the node was permanently removed from the cluster
	Retired        Retirement  `json:"retired,omitempty"`   // why the node stopped to protect the cluster's data and must not run again; a removal sets Removed instead
	Successor      string      `json:"successor,omitempty"` // the id of the new cluster that an operator's recovery created from this directory
	Unstarted      bool        `json:"unstarted,omitempty"` // a restore or a recovery created the directory, and its cluster has yet to be cleared to serve
	LogVersion     fsm.Version `json:"logOp,omitempty"`     // the log version that a program must support to read the log; not set in FirstFormat
	Replaces       string      `json:"replaces,omitempty"`  // the ids of the clusters that this one has replaced in place, separated by spaces
	JoinOnly       bool        `json:"joinOnly,omitempty"`  // the node has had other data, so it bootstraps a cluster only on request
	NeedsOld       bool        `json:"needsOld,omitempty"`  // the node was reset and has not caught up since, so [Prune] keeps its old data
	Awaits         string      `json:"awaits,omitempty"`    // the nodes of another cluster that this restored node waits for, separated by spaces
	Isolated       bool        `json:"isolated,omitempty"`  // the data is a copy for a drill, whose node contacts nothing outside itself
	Swapping       bool        `json:"swapping,omitempty"`  // the directory's data is being replaced; see swap.go
	Aside          string      `json:"aside,omitempty"`     // the subdirectory into which the swap has yet to move the old data

	// ServedBeside lists the clusters that claim to replace this one, and that the node has met while it had a
	// leader. Their ids are separated by spaces.
	ServedBeside string `json:"servedBeside,omitempty"`
}

// wasReset reports whether the node has given up its data, and has not found a cluster since.
func (i *Identity) wasReset() bool { return i.JoinOnly && i.ClusterID == "" }

// SeeRecovery ends a message about a lost node or cluster.
const SeeRecovery = "See docs/operations/recovery.md"

// SaveFirst precedes any advice to reset a node because there are two clusters.
const SaveFirst = "Either side may hold the only copy of messages, so drain it, back it up or copy its data directory before you reset it. "

// ErrRemoved says that the node was removed from its cluster.
var ErrRemoved = errors.New("this node was removed from the cluster and cannot rejoin with this data directory. To add it again, " +
	"empty the directory with spoolraft cluster reset --data DIR, and start it. If another node has taken its node ID, choose a different one. " + SeeRecovery)

// Retirement is the reason why a node stopped to protect the cluster's data, although it was not removed.
// As an error it matches [ErrRemoved], so the process exits with the same code as after a removal.
// [Reinstate] undoes a retirement.
type Retirement string

const (
	RetiredOlder Retirement = "older" // The directory is an outdated copy: another member has seen this node in a later state.
	RetiredClone Retirement = "clone" // Another process is running as the same member.
	RetiredAhead Retirement = "ahead" // The node applied entries that the cluster's log lacks.
	RetiredOdd   Retirement = "odd"   // The node's state differs from that of a quorum.

	RetiredReplaced Retirement = "replaced" // A restore, a recovery or a reset has replaced the data.
)

func (r Retirement) Error() string {
	const (
		replace = "If the cluster has a leader without this node, you can instead run spoolraft cluster reset --data DIR and start the node. "
		undo    = "To undo the retirement, run: spoolraft cluster reinstate --data DIR. " + SeeRecovery
	)
	switch r {
	case RetiredReplaced:
		return "this data has been replaced by a restore, a recovery or a reset, so a node on it would serve an abandoned cluster. " +
			"If the node's current data is in a directory above or below this one, start it with that as --data (SPOOLRAFT_DATA). " + SaveFirst +
			"To let the node join the new cluster, run spoolraft cluster reset --data DIR, which keeps this data, and start it. " +
			"If the new cluster is a mistake, stop its nodes instead. " + undo
	case RetiredClone:
		return "this node retired because another process is running as the same member: one of the two data directories is a clone. Keep this directory. " +
			"If the other process is the right one, leave this one stopped. Otherwise stop the other one first. " + undo
	case RetiredAhead:
		return "this node retired because the cluster's log lacks entries that it has applied, or may lack them: other nodes were started on older copies of their data directories. " +
			"Keep this directory, which may hold the only copy of acknowledged changes. To continue from it, stop the other nodes and use spoolraft cluster recover. " + undo
	case RetiredOdd:
		return "the state of this node differs from that of a quorum, so it retired. Either the other nodes were started on older copies of their data directories, " +
			"or this is a bug that you should report. Keep this directory, which may hold the only copy of acknowledged changes. " +
			"Compare the directories with spoolraft cluster recover. " + undo
	}
	return "this node retired because another member remembers more of it than its data directory holds: the directory is an older copy. Keep it, and " +
		"start the node on its latest directory. " + replace +
		"If a quorum of the directories are copies, as after restoring volume snapshots, stop all nodes and use spoolraft cluster recover on the newest. " + undo
}

// Is implements the interface of [errors.Is].
func (Retirement) Is(target error) bool { return target == ErrRemoved }

// Ended returns an error if no node may run on the directory any more.
func (i *Identity) Ended(dir string) error {
	switch {
	case i.Successor != "":
		return fmt.Errorf("the cluster %s was recovered from %s: start the node on the directory that the recovery created. "+
			"A node on this directory could serve requests for the abandoned cluster", i.Successor, dir)
	case i.Removed:
		return fmt.Errorf("%s: %w", dir, ErrRemoved)
	case i.Retired != "":
		return fmt.Errorf("%s: %w", dir, i.Retired)
	}
	return nil
}

// Reinstate lets a stopped node run again after it has retired, that is, marked its data directory as
// unsafe to use. It returns the node's ID and the reason for the retirement. If the node was not retired,
// the reason is empty and nothing is changed.
//
// If a reset, a restore or a recovery has moved the node's data aside, and the node has not served or joined a
// cluster since, Reinstate first moves that data back.
//
// Reinstate also clears the directory's list of the node's recent starts. If a node was started on a copy
// of the directory, peers remember that start. They would reject this node if they found that start
// missing from its list. Peers still reject the node if its log lacks entries that it had applied, or if
// another process is running as the same member.
func Reinstate(dir string) (nodeID string, was Retirement, err error) {
	path := filepath.Join(dir, IdentityFile)
	if _, err := os.Stat(path); err != nil {
		return "", "", fmt.Errorf("%s is not a data directory: %w", dir, err)
	}
	if err := bringBack(dir); err != nil {
		return "", "", err
	}
	lock, err := lockDir(dir)
	if err != nil {
		return "", "", err
	}
	defer lock.Close()
	id, err := readIdentity(dir)
	if err != nil {
		return "", "", err
	}
	was, id.Retired = id.Retired, ""
	if err := id.Ended(dir); err != nil || was == "" {
		return id.NodeID, "", err
	}
	id.Started = max(id.Started+1, time.Now().UnixMilli())
	id.Starts = []int64{id.Started}
	return id.NodeID, was, id.saveForOwner(dir)
}

// startsKept is how many of the node's latest starts a data directory records. Peers use this history to
// detect that a directory is an older copy. A peer that has missed more starts than this cannot detect it.
const startsKept = 32

// start records a start of the node. The start number always increases. When possible, the number is the
// current time in milliseconds, so that it also increases after the directory was restored from an older
// copy.
func (i *Identity) start(dir string, now time.Time) error {
	before := i.Starts
	if len(before) == 0 && i.Started > 0 { // The directory has its latest start, but no list of starts.
		before = []int64{i.Started}
	}
	i.Started = max(i.Started+1, now.UnixMilli())
	i.Starts = append(slices.Clone(before[max(0, len(before)+1-startsKept):]), i.Started)
	err := i.Save(dir)
	if err != nil {
		i.Starts = before // Peers must not learn of a start that was not saved.
	}
	return err
}

func (i *Identity) MemberID() member.ID { return member.IDOf(i.NodeID, i.InstanceID) }

// MayStayPrivate reports whether a node on dir can keep to loopback, because no earlier start has listened elsewhere.
// It is also true of a directory that cannot be read, on which no node starts.
func MayStayPrivate(dir string) bool {
	id, err := readIdentity(dir)
	return err != nil || id.mayStayPrivate()
}

func (id *Identity) mayStayPrivate() bool { return id.Private || id.Started == 0 }

// LoadIdentity reads the identity of dir, or creates one if the directory is empty.
func LoadIdentity(dir, nodeID string) (*Identity, error) {
	id, err := readIdentity(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		for _, name := range [...]string{votesFile, walDir, BoltFile, SnapshotsDir} {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				return nil, DamagedError{filepath.Join(dir, IdentityFile), "it is missing, although the directory holds data", nil}
			}
		}
		if err := checkNothingRestoredNearby(dir, nodeID); err != nil {
			return nil, err
		}
		id := &Identity{Format: FirstFormat, NodeID: nodeID, InstanceID: member.NewInstance(), Strict: true}
		return id, id.Save(dir)
	case err != nil:
		return nil, err
	case id.Swapping:
		return nil, fmt.Errorf("%s: %w", dir, ErrUnfinished)
	case id.NodeID == "", id.wasReset() && id.Started == 0: // After a reset, the node may take any name.
		id.NodeID, id.InstanceID = nodeID, member.NewInstance()
		return id, errors.Join(checkNothingRestoredNearby(dir, nodeID), id.Save(dir))
	case id.NodeID != nodeID:
		return nil, fmt.Errorf("%s is the data directory of node %q, not of %q: use that node ID or another directory", dir, id.NodeID, nodeID)
	case !id.Bootstrapped:
		return id, checkNothingRestoredNearby(dir, nodeID)
	}
	return id, nil
}

func readIdentity(dir string) (*Identity, error) {
	path := filepath.Join(dir, IdentityFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	id := new(Identity)
	if err := UnsealJSON(path, data, id); err != nil {
		return nil, err
	}
	if id.Format == fencedFormat {
		if id.Format = FirstFormat; id.LogVersion != 0 {
			id.Format = LastFormat
		}
	}
	mayLackName := id.wasReset() || id.Swapping || id.Retired == RetiredReplaced
	switch {
	case id.Format < FirstFormat || id.Format > LastFormat:
		return nil, fmt.Errorf("%s has format %d, but this version supports formats up to %d: run the version that wrote it", path, id.Format, LastFormat)
	case id.LogVersion > fsm.LastVersion:
		return nil, fmt.Errorf("the log in %s may hold changes that this version does not support: run the version that wrote it, or a later one", dir)
	case !id.MemberID().Valid() && !(id.NodeID == "" && mayLackName):
		return nil, DamagedError{path, "it has no valid node ID", nil}
	}
	return id, nil
}

// Save writes the identity atomically, so that a crash leaves either the old or the new one.
func (i *Identity) Save(dir string) error {
	data, err := i.encode()
	if err != nil {
		return err
	}
	return pinned.At(dir).WriteFile(IdentityFile, data)
}

func (i *Identity) encode() ([]byte, error) {
	data, err := json.MarshalIndent(i, "", "  ")
	if err != nil {
		return nil, err
	}
	return SealJSON(data), nil
}

// saveForOwner is like [Identity.Save], for commands that root may run on another user's directory. In
// that case it also makes that user the owner of the file.
func (i *Identity) saveForOwner(dir string) error {
	if err := i.Save(dir); err != nil {
		return err
	}
	return ownerOf(dir).take(dir, IdentityFile)
}

// lockDir keeps a second process out of dir.
func lockDir(dir string) (*os.File, error) {
	if err := durable.MakeDir(dir); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := durable.Lock(f, false); err != nil {
		f.Close()
		if errors.Is(err, syscall.ENOLCK) {
			return nil, fmt.Errorf("the file system of the data directory %s cannot lock files (%w): use a local disk", dir, err)
		}
		return nil, fmt.Errorf("another process uses the data directory %s: stop it, or use another directory", dir)
	}
	return f, nil
}

// DamagedError reports that a file differs from what this node wrote.
type DamagedError struct {
	Path string
	What string
	Err  error
}

func (e DamagedError) Error() string {
	s := fmt.Sprintf("%s is damaged: %s", e.Path, e.What)
	if e.Err != nil {
		s += fmt.Sprintf(" (%v)", e.Err)
	}
	return s + "; this node will not start on it. Keep the data directory. If the cluster has a leader without this node, " +
		"run spoolraft cluster reset --data DIR, which keeps the data, and start the node. It rejoins under its name. Do not restore an older copy, " +
		"which lacks what the node has acknowledged since. " + SeeRecovery
}

func (e DamagedError) Unwrap() error { return e.Err }
