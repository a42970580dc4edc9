package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// This file keeps a restored or recovered node from serving beside another cluster.

// Look looks for other clusters for the given time, and then starts Raft on the restored or recovered data. If the
// node must wait, Look returns and continues in the background.
func (j *Joiner) Look(lookTime time.Duration) error {
	j.cfg.Log.Info("this node has restored or recovered data, and checks that no other cluster is running before it serves")
	for end := time.Now().Add(lookTime); time.Now().Before(end); time.Sleep(BootstrapInterval) {
		if _, err := j.noteOthers(); err != nil {
			return err
		}
	}
	if started, err := j.tryToServe(); started || err != nil {
		return err
	}
	j.cfg.Life.Tasks().Go(func() {
		if err := j.keepLooking(); err != nil && err != lifecycle.ErrClosing {
			j.cfg.Life.Fail(err)
		}
	})
	return nil
}

func (j *Joiner) keepLooking() error {
	for {
		select {
		case <-time.After(BootstrapInterval):
		case <-j.cfg.Life.Tasks().Stopping():
			return lifecycle.ErrClosing
		}
		if started, err := j.tryToServe(); started || err != nil {
			return err
		}
	}
}

// noteOthers returns the nodes that are in this node's way now, and updates [storage.Identity.Awaits].
func (j *Joiner) noteOthers() ([]discovery.Peer, error) {
	self, peers, saved := j.cfg.Announcement(), j.cfg.Discovery.Peers(), j.cfg.Identity.Current().Awaits
	self.Replaces = j.cfg.Identity.Current().Replaces // The announcement leaves it out.
	others := inTheWay(self, peers)
	if awaits := awaited(self, saved, others, peers); awaits != saved {
		return others, j.cfg.Identity.Update(func(id *storage.Identity) { id.Awaits = awaits })
	}
	return others, nil
}

func (j *Joiner) tryToServe() (started bool, err error) {
	others, err := j.noteOthers()
	switch awaits := j.cfg.Identity.Current().Awaits; {
	case err != nil:
		return false, err
	case len(others) > 0:
		j.report(notServed(others), true)
		return false, nil
	case awaits != "" && !j.cfg.Requested():
		j.report(notServedWithout(awaits), true)
		return false, nil
	}
	if err := j.cfg.Identity.Update(func(id *storage.Identity) { id.Unstarted, id.Awaits = false, "" }); err != nil {
		return false, err
	}
	j.waiting.Store(nil)
	j.cfg.Discovery.Update(j.cfg.Announcement())
	return true, j.cfg.StartRaft(true)
}

// Yield stops a restored node that has been serving, because of these nodes of another cluster. The node waits
// from its next start.
func (j *Joiner) Yield(to []discovery.Peer) {
	awaits := awaited(j.cfg.Announcement(), "", to, nil)
	if err := j.cfg.Identity.Update(func(id *storage.Identity) { id.Unstarted, id.Awaits = true, awaits }); err != nil {
		j.cfg.Log.Warn("cannot record that this node must wait", "error", err)
	}
	j.cfg.Life.Fail(fmt.Errorf("it has met another cluster that serves, and keeps all that it has stored. From now on, %s", notServed(to)))
}

// inTheWay returns the nodes of the clusters that this one replaces, and the nodes of others that share a join
// address or a name with this node.
func inTheWay(self discovery.Peer, peers []discovery.Peer) []discovery.Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p discovery.Peer) bool {
		sharesPlace := p.Seed || p.NodeID == self.NodeID || p.Rival == self.ClusterID
		related := sharesPlace || replaces(self, p.ClusterID)
		return !related || !p.Foreign(self.ClusterID)
	})
}

// awaited returns the next [storage.Identity.Awaits]. A node that was in the way stays there until it appears
// without a cluster, because otherwise its restart would let the restored data take over.
func awaited(self discovery.Peer, before string, inTheWay, peers []discovery.Peer) string {
	names := slices.DeleteFunc(strings.Fields(before), func(name string) bool {
		return slices.ContainsFunc(peers, func(p discovery.Peer) bool { return p.NodeID == name && p.ClusterID == "" })
	})
	for _, p := range inTheWay {
		if p.NodeID != self.NodeID {
			names = append(names, p.NodeID)
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " ")
}

const keepTheOther = "To keep the other cluster, stop this node, run spoolraft cluster reset on it, and start it again. "

func notServed(others []discovery.Peer) string {
	return "this node does not serve its restored or recovered data, because it has found " +
		describeClusters(namesByCluster(others, func(discovery.Peer) bool { return true })) + ". " + keepTheOther +
		"To use this node's data instead, stop all those nodes, run spoolraft cluster reset on each, and start them again. " + storage.SeeRecovery
}

func notServedWithout(awaits string) string {
	return "this node does not serve its restored or recovered data, because another cluster was running on " + strings.ReplaceAll(awaits, " ", ", ") +
		" and may return. " + keepTheOther + "To use this node's data instead, run spoolraft cluster reset on those nodes and start them or, " +
		"if they are gone for good, run spoolraft cluster bootstrap on this one. " + storage.SeeRecovery
}
