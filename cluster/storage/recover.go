package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
	"github.com/spoolraft/spoolraft/snapshot"
)

// Remains is the data of a stopped node whose cluster has lost its quorum.
type Remains struct {
	NodeID, InstanceID, ClusterID string
	Members                       []string // "<node>/<instance> <suffrage>", as the log has them
	LastIndex, LastTerm           uint64   // the position of the last entry
	NowMs                         int64    // the state machine's clock after the last entry, in Unix milliseconds
	Queues, Messages              int
	Removed                       bool            // the node was removed from the cluster
	Replaced                      bool            // a restore, a recovery or a reset has replaced this data
	Successor                     string          // the id of a cluster that was already recovered from this directory
	Damaged                       snapshot.Losses // the messages that a recovery discards, because their payloads are damaged
	IdentityLost                  bool            // the identity file is missing or damaged; if NodeID is empty, the caller must set it before a recovery
	Aside                         string          // where a recovery has put the data that it replaced

	i        *Inspection
	id       *Identity
	logStore string
}

// Examine reads the whole data directory of a stopped node, without changing it. Damage is an
// error, unless it affects only payloads, votes or the identity. If a crash has left the directory's data half replaced,
// Examine first finishes that.
func Examine(dir string) (r *Remains, err error) { return ExamineWithProgress(dir, nil) }

// ExamineWithProgress is like [Examine], but reports its progress. If the caller then recovers the
// returned Remains, the recovery reports to the same Progress.
func ExamineWithProgress(dir string, progress Progress) (r *Remains, err error) {
	if swapping(dir) {
		s, err := openSite(dir, true)
		if err != nil {
			return nil, err
		}
		s.close()
	}
	if id, err := readIdentity(dir); err == nil && id.wasReset() {
		return nil, fmt.Errorf("%s holds no cluster's data. If the node was reset, spoolraft cluster reinstate brings its old data back", dir)
	}
	i, err := Inspect(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			i.Close()
		}
	}()
	r = &Remains{NodeID: i.NodeID, InstanceID: i.InstanceID, ClusterID: i.ClusterID, i: i, logStore: WAL}
	if Exists(filepath.Join(dir, BoltFile)) {
		r.logStore = Bolt
	}
	i.Progress = progress
	var errID error
	if r.id, errID = readIdentity(dir); isLost(errID) {
		r.IdentityLost = true
		i.damages = slices.DeleteFunc(i.damages, func(d Damage) bool { return d.Path == filepath.Join(dir, IdentityFile) })
	}
	m, err := r.replay(forget)
	if err != nil {
		return nil, err
	}
	if r.IdentityLost && m != nil {
		r.identifyBy(m)
	} else if errID != nil {
		return nil, errID
	}
	if r.ClusterID == "" || m == nil || m.ClusterID() != r.ClusterID {
		return nil, fmt.Errorf("%s: this node never received any cluster data", dir)
	}
	r.Removed, r.Replaced, r.Successor = r.id.Removed, r.id.Retired == RetiredReplaced, r.id.Successor
	r.NowMs = m.NowMs()
	for q := range m.Image().Queues() {
		r.Queues++
		r.Messages += q.Len()
	}
	r.Damaged = i.checkPayloads(m)
	if err := r.unusable(); err != nil {
		return nil, err
	}
	return r, nil
}

// isLost reports whether readIdentity has failed because the file is missing or damaged.
func isLost(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.As(err, new(DamagedError)) || rawdisk.Unreadable(err)
}

// identifyBy takes what the data says in place of a lost identity. It names the node only if the cluster had no other.
func (r *Remains) identifyBy(m *fsm.Machine) {
	r.id, r.NodeID, r.InstanceID, r.ClusterID = new(Identity), "", "", m.ClusterID()
	if len(r.Members) == 1 {
		id, _, _ := strings.Cut(r.Members[0], " ")
		r.NodeID, r.InstanceID = member.ID(id).Node(), member.ID(id).Instance()
	}
}

// unusable returns an error if any damage found so far prevents the recovery of the directory.
func (r *Remains) unusable() error {
	switch d := r.i.Damages(); {
	case len(d) == 0:
		return nil
	case d[0].Later:
		return errors.New(d[0].String())
	case d[0].Unreadable:
		return fmt.Errorf("%s: the file itself may be intact. Check the disk, its mount and the permissions, then try again", d[0])
	default:
		return fmt.Errorf("%s: a damaged directory cannot be recovered. Use another node's directory", d[0])
	}
}

// replay applies the log to the newest snapshot.
func (r *Remains) replay(relieve func(*fsm.Machine) error) (*fsm.Machine, error) {
	from := uint64(1)
	for _, s := range r.i.Snapshots {
		from = s.Index + 1
		r.LastIndex, r.LastTerm, r.Members = s.Index, s.Term, nil
		for _, server := range s.Configuration.Servers {
			r.Members = append(r.Members, fmt.Sprintf("%s %s", server.ID, server.Suffrage))
		}
	}
	s := &state{relieve: relieve}
	s.begin(r.i, from)
	for e := range r.i.entries(from, math.MaxUint64) {
		if s.apply(r.i, &e); s.err != nil {
			break
		}
		r.LastIndex, r.LastTerm = e.Index, e.Term
		if e.Kind == EntryConfiguration {
			r.Members = e.Members
		}
	}
	return s.m, cmp.Or(s.err, r.unusable())
}

// Close closes the data directory and releases its lock, so that a node can use the directory again.
func (r *Remains) Close() { r.i.Close() }

// Recover bootstraps a single-node cluster from the stopped node's data. It writes to the directory into,
// which is absent, empty, the examined directory itself, or the one from which the examined data was moved
// aside. The old data is kept, but no node can start on it again. The cluster
// and the node's instance get new ids, so that no member of the old cluster can take part.
func (r *Remains) Recover(into string) (clusterID string, err error) {
	return r.RecoverContext(context.Background(), into)
}

// RecoverContext is like [Remains.Recover], but stops and cleans up when ctx ends. If both
// directories are on one file system, they share the payload files.
func (r *Remains) RecoverContext(ctx context.Context, into string) (clusterID string, err error) {
	inPlace := sameDir(into, r.i.dir)
	replace := inPlace || isAuxiliary(r.i.dir) && sameDir(into, filepath.Join(r.i.dir, ".."))
	if inPlace {
		for path, id := range otherData(into, r.NodeID) {
			if id.Ended(path) == nil && (r.id.Ended(into) != nil || id.Started > r.id.Started) {
				return "", fmt.Errorf("this node has newer data in %s: use that directory as --data, or choose a new one with --into", path)
			}
		}
		r.i.lock.Close() // openSite needs the lock exclusively.
	}
	to, err := openSite(into, replace)
	if err != nil {
		return "", err
	}
	defer to.close()
	id, err := readIdentity(r.i.dir)
	if unchanged := err == nil && id.Started == r.id.Started || r.IdentityLost && isLost(err); !unchanged {
		return "", cmp.Or(err, fmt.Errorf("a node has run on %s meanwhile: stop it for good, and try again", r.i.dir))
	}
	// Replay the snapshot and the log again, because Examine did not keep their payloads.
	m, err := loadInto(ctx, to.building, func(relieve func(*fsm.Machine) error) (*fsm.Machine, error) {
		m, err := r.replay(relieve)
		if err == nil {
			r.Damaged.Drop(m)
		}
		return m, err
	}, r.i.Progress)
	if err != nil {
		return "", err
	}
	s := succession{m: m, nodeID: r.NodeID, logStore: r.logStore, lastIndex: r.LastIndex, lastTerm: r.LastTerm, isolated: r.id.Isolated}
	if replace {
		s.replaces = replacedIn(into, r.NodeID, r.ClusterID)
	}
	if clusterID, err = s.bootstrap(to.building); err != nil {
		return "", err
	}
	if err := ownerOf(r.i.dir).take(to.building, "."); err != nil {
		return "", err
	}
	if inPlace {
		r.Close() // Windows cannot move open files.
		r.Aside, err = to.settle()
		return clusterID, err
	}
	// Mark the old directory as recovered before the new one becomes usable. Otherwise a node could start on
	// each directory, and the two nodes would form separate clusters.
	if err := r.succeededBy(clusterID); err != nil {
		return "", fmt.Errorf("cannot mark %s as recovered, so the recovery was canceled: %w. If it is read-only, recover a copy of it", r.i.dir, err)
	}
	if r.Aside, err = to.settle(); err != nil && !errors.Is(err, ErrUnfinished) {
		return "", errors.Join(err, r.succeededBy(r.Successor))
	}
	return clusterID, err
}

func sameDir(a, b string) bool {
	first, _ := os.Stat(a)
	second, _ := os.Stat(b)
	return os.SameFile(first, second) // It is false if either is missing.
}

// succeededBy notes in the directory which cluster has been recovered from it.
func (r *Remains) succeededBy(clusterID string) error {
	if r.IdentityLost { // No node starts on the directory anyway.
		return nil
	}
	r.id.Successor = clusterID
	return r.id.saveForOwner(r.i.dir)
}

// Lost returns the names of the members that a recovery would abandon, or "" if there are none.
func (r *Remains) Lost() string {
	var names []string
	for _, m := range r.Members {
		id, _, _ := strings.Cut(m, " ")
		if isSelf := member.ID(id).Node() == r.NodeID && (r.IdentityLost || member.ID(id).Instance() == r.InstanceID); !isSelf {
			names = append(names, member.ID(id).Node())
		}
	}
	return strings.Join(names, ", ")
}
