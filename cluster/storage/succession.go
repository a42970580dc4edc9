package storage

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// succession describes a new single-node cluster that continues from the state of an old one,
// after a quorum loss or from a backup.
type succession struct {
	m                   *fsm.Machine
	nodeID, logStore    string
	lastIndex, lastTerm uint64 // the last entry that the state includes
	replaces            string // see [Identity.Replaces]
	isolated            bool
}

// maxReplaced is how many replaced clusters a cluster remembers. Their ids must fit into a gossip message.
const maxReplaced = 3

// replacedIn returns [Identity.Replaces] for a cluster that takes the place of the node's data in dir. If that
// data is lost, the cluster replaces source, from which its state comes.
func replacedIn(dir, nodeID, source string) string {
	var ids, earlier string
	for path, id := range otherData(dir, nodeID) {
		if id.Ended(path) == nil {
			ids += " " + id.ClusterID
		}
	}
	if id, err := readIdentity(dir); err == nil && id.ClusterID != "" {
		source, earlier = id.ClusterID, id.Replaces
		if id.Unstarted { // That cluster has no other nodes, and must not displace one that has.
			source, earlier = earlier, source
		}
	}
	all := slices.Compact(strings.Fields(source + ids + " " + earlier))
	return strings.Join(all[:min(len(all), maxReplaced)], " ")
}

// Loader is a function that builds a state machine. It must call the "relieve" callback frequently while
// it builds. The callback moves payloads to the files of the new data directory, so that they do not
// accumulate in memory.
type Loader func(relieve func(*fsm.Machine) error) (*fsm.Machine, error)

// loadInto builds a state machine with load, and stores its payloads in files in the new data directory.
// The last payloads stay in memory if they are too few to fill a file.
func loadInto(ctx context.Context, dir string, load Loader, progress Progress) (*fsm.Machine, error) {
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	payloads := backlog.NewImporter(filepath.Join(dir, BacklogDir))
	defer payloads.Close()
	m, err := load(func(m *fsm.Machine) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		return payloads.Relieve(m)
	})
	if err != nil {
		return nil, err
	}
	snapshot.LeftOut(m).Drop(m)
	return m, payloads.Adopt(m, func(done, total int64) error {
		progress.tell("placing payloads", done, total)
		return context.Cause(ctx)
	})
}

// bootstrap creates the new cluster by writing the data directory of its only node. The directory gets an
// identity file and a snapshot, but no log entries. The state machine s.m must come from [loadInto], which
// stores its payload files in that directory.
func (s *succession) bootstrap(dir string) (clusterID string, err error) {
	cfg := Config{NodeID: s.nodeID, Dir: dir, LogStore: s.logStore, Logger: slog.New(slog.DiscardHandler), Tuning: DefaultTuning()}
	hooks := Hooks{Fsync: func(time.Duration) {}, Silence: func(bool) {}, Fatal: func(error) {}}
	store, err := Open(&cfg, hooks, hclog.NewNullLogger())
	if err != nil {
		return "", err
	}
	defer store.Close()
	self := store.ID.MemberID()
	clusterID = member.ClusterOf([]member.ID{self})
	var secret fsm.Secret
	rand.Read(secret[:])
	s.m.Succeed(clusterID, secret)
	if err := s.writeSnapshot(store.Snapshots, self); err != nil {
		return "", err
	}
	// The current term must not be lower than the term of the last entry.
	if err := store.Stable.write([]byte("CurrentTerm"), binary.BigEndian.AppendUint64(nil, s.lastTerm)); err != nil {
		return "", err
	}
	store.ID.ClusterID, store.ID.Bootstrapped, store.ID.Unstarted = clusterID, true, true
	store.ID.Replaces, store.ID.Isolated, store.ID.JoinOnly = s.replaces, s.isolated, true
	// Record the newest versions so that an earlier release, which may be unable to read the state, refuses to
	// start on this directory.
	store.ID.Format, store.ID.LogVersion = LastFormat, fsm.LastVersion
	return clusterID, store.ID.Save(dir)
}

func (s *succession) writeSnapshot(to *snapshotStore, self member.ID) error {
	servers := []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(self), Address: raft.ServerAddress(self)}}
	_, names := raft.NewInmemTransport(raft.ServerAddress(self)) // The Create call below needs a transport only to encode the Raft addresses, which are member ids.
	sink, err := to.Create(1, s.lastIndex, s.lastTerm, raft.Configuration{Servers: servers}, s.lastIndex, names)
	if err != nil {
		return err
	}
	if err := s.write(sink); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (s *succession) write(w io.Writer) error {
	image := s.m.Image()
	if image.PayloadSizes().Placed == 0 {
		return snapshot.Write(w, image)
	}
	return snapshot.WriteReferring(w, image, new(backlog.Files))
}
