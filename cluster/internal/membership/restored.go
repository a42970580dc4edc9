package membership

import (
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/meeting"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/warning"
)

// This file keeps a restored or recovered node from serving beside another cluster.

// Look looks for other clusters for the given time, and then starts Raft on the restored or recovered data. If the
// node must wait, Look returns and continues in the background.
func (j *Joiner) Look(lookTime time.Duration) error {
	j.cfg.Log.Info("this node has restored or recovered data, and checks that no other cluster is running before it serves")
	for end := time.Now().Add(lookTime); time.Now().Before(end); time.Sleep(bootstrapInterval) {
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
		case <-time.After(bootstrapInterval):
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
	id := j.cfg.Identity.Current()
	view := meeting.View{Self: j.cfg.Announcement(), Peers: j.cfg.Discovery.Peers()}
	view.Self.Replaces = id.Replaces
	others := view.InTheWay()
	if awaits := view.Awaited(id.Awaits); awaits != id.Awaits {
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
		j.report(warning.RecoveryNeeded, notServed(others), true)
		return false, nil
	case awaits != "" && !j.cfg.Requested():
		j.report(warning.RecoveryNeeded, notServedWithout(awaits), true)
		return false, nil
	}
	if err := j.cfg.Identity.Update(func(id *storage.Identity) { id.Unstarted, id.Awaits = false, "" }); err != nil {
		return false, err
	}
	j.waiting.Store(nil)
	j.cfg.Discovery.Update(j.cfg.Announcement())
	return true, j.cfg.StartRaft(true)
}

const keepTheOther = storage.SaveFirst + "To keep the other cluster, stop this node, run spoolraft cluster reset on it, and start it again. "

func notServed(others []discovery.Peer) string {
	return "this node does not serve its restored or recovered data, because it has found " + meeting.Describe(others) + ". " + keepTheOther +
		"To use this node's data instead, stop all those nodes, run spoolraft cluster reset on each, and start them again. " + storage.SeeRecovery
}

func notServedWithout(awaits string) string {
	return "this node does not serve its restored or recovered data, because another cluster was running on " + strings.ReplaceAll(awaits, " ", ", ") +
		" and may return. " + keepTheOther + "To use this node's data instead, run spoolraft cluster reset on those nodes and start them or, " +
		"if they are gone for good, run spoolraft cluster bootstrap on this one. " + storage.SeeRecovery
}
