package sim

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/internal/seam"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/snapshot"
)

// This file runs the operator's commands on data directories, by mistake and in a rebuild.

// These are the ways to create a cluster from existing data.
const (
	byRecovery = "recover"
	byRestore  = "restore"
)

// createCluster cuts the machine's power, and recovers its data or restores the last backup in place.
func (m *machine) createCluster(how string) error {
	m.crash(true)
	if how == byRestore {
		state, err := snapshot.Read(bytes.NewReader(m.run.backup))
		if err == nil {
			_, _, err = storage.Restoration{NodeID: m.name, DataDir: m.dir, Replace: true}.Restore(state)
		}
		return err
	}
	remains, err := storage.Examine(m.dir)
	if err != nil {
		return err
	}
	defer remains.Close()
	_, err = remains.Recover(m.dir)
	return err
}

// resetData is like [machine.wipe], but uses the operator's command.
func (m *machine) resetData(r role) {
	m.crash(true)
	if _, err := storage.Reset(m.dir); err != nil {
		m.run.violate(ruleRebuild, "%s cannot be reset: %v", m.name, err)
	}
	m.forget(r)
}

// keepBackup saves a backup for a later restore. The cluster must be free of faults.
func (r *run) keepBackup() error {
	leader := r.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	backup, err := leader.Backup(context.Background())
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if _, err := backup.WriteTo(&b); err != nil {
		return err
	}
	r.backup = b.Bytes()
	return nil
}

func (r *run) isUndamaged() bool {
	return len(r.where(func(m *machine) bool { return m.damaged || m == r.small })) == 0
}

// byMistake returns a step that creates a cluster on a voter of the working one. The step does nothing unless
// the other voters are a quorum with all messages.
func byMistake(how string) func(*run, Step) {
	return fault(func(m *machine, _ Step) {
		r := m.run
		membersAreSettled := r.count(joining, replacing, leaving) == 0
		othersSuffice := r.count(voter) >= 3 && membersAreSettled && r.isUndamaged()
		lacksABackup := how == byRestore && r.backup == nil
		if !othersSuffice || lacksABackup {
			return
		}
		if err := m.createCluster(how); err != nil {
			r.violate(ruleRebuild, "%s cannot %s: %v", m.name, how, err)
		}
		m.become(replacing)
		m.astray = true
		r.report.Events["mistaken "+how]++
	})
}

// startAstray starts a node of another cluster than the one that the rules follow. No client reaches it.
func (m *machine) startAstray() {
	if m.stray != nil {
		return
	}
	m.last.host.Reboot()
	p := &process{machine: m, host: m.run.net.Host(m.name), ended: make(chan struct{})}
	unobserved := &seam.Hooks{
		Storage: func(*storage.Tuning) {}, DiskSpace: p.diskSpace, Accounts: func(func() map[string]int) {},
		WrapFSM: func(f raft.ConfigurationStore) raft.ConfigurationStore { return f },
	}
	var err error
	if p.Node, err = cluster.Start(seam.With(context.Background(), unobserved), p.config()); err != nil {
		m.run.violate(ruleRebuild, "%s does not start: %v", m.name, err)
		return
	}
	m.stray, m.last = p, p
}

// stopAstray stops the process that [machine.startAstray] has started, if there is one.
func (m *machine) stopAstray() {
	if p := m.stray; p != nil {
		_ = p.shutdown() // A node that has retired returns the reason.
		p.end(false)
		m.stray = nil
	}
}

// exitOf returns why a process has exited by itself, or nil.
func exitOf(p *process) error {
	select {
	case err := <-p.Failed():
		return err
	default:
		return nil
	}
}

// undoMistakes reinstates each node that was restored or recovered by mistake, or resets it if it has served.
func (r *run) undoMistakes() {
	for _, m := range r.where(func(m *machine) bool { return m.astray }) {
		if m.stray != nil {
			if err := exitOf(m.stray); err != nil {
				r.violate(ruleRebuild, "%s has stopped without an operator: %v", m.name, err)
			}
		}
		m.crash(false)
		m.astray = false
		switch _, was, err := storage.Reinstate(m.dir); {
		case err != nil:
			r.violate(ruleRebuild, "%s cannot be reinstated: %v", m.name, err)
		case was == "":
			m.resetData(replacing)
			r.report.Events["split"]++
		default:
			m.become(voter)
		}
	}
}

// rebuild follows the manual on a cluster that has settled. It leaves out a minority of the nodes, and starts all in
// a random order. Every message and key must survive, which the final audit then checks.
func (r *run) rebuild() bool {
	if r.Rebuild == byRestore && !r.eventually(r.keepBackup) {
		return false
	}
	machines := r.where(func(*machine) bool { return true })
	for _, m := range machines {
		m.crash(true)
	}
	machines = shuffled(r.dice, machines)
	first, leftOut := machines[0], machines[1:1+r.dice.below((len(machines)+1)/2)]
	r.log.Info("rebuild", "on", first.name, "leftOut", len(leftOut))
	r.report.Events[r.Rebuild]++
	if err := first.createCluster(r.Rebuild); err != nil {
		r.violate(ruleRebuild, "%s cannot %s: %v", first.name, r.Rebuild, err)
		return false
	}
	r.tenure = nil
	r.consensus.restart()
	r.reference.ended.Store(true)
	r.ledger.endLeases()
	for _, m := range machines[1:] {
		if m.astray = slices.Contains(leftOut, m); m.astray {
			m.become(joining)
		} else {
			m.resetData(joining)
		}
	}
	for _, m := range shuffled(r.dice, machines) {
		m.start()
		r.wait(r.dice.upTo(oneOf(r.dice, time.Millisecond, 2*time.Second)))
		if !m.astray && r.dice.oneIn(3) {
			m.crash(true)
			m.start()
		}
	}
	return r.replaceLeftOut(first, leftOut) && r.eventually(r.converged)
}

// replaceLeftOut requires that the old nodes retire, unless the rebuilt one has met them and waits. It then resets them.
func (r *run) replaceLeftOut(rebuilt *machine, leftOut []*machine) bool {
	for _, m := range leftOut {
		var exit error
		ok := r.eventually(func() error {
			if p := rebuilt.running(); p != nil && p.Status().Term == 0 {
				return nil
			}
			if exit = cmp.Or(exit, exitOf(m.stray)); !errors.Is(exit, storage.RetiredReplaced) {
				return fmt.Errorf("%s is left over, but has not retired (exit: %v)", m.name, exit)
			}
			return nil
		})
		if !ok {
			return false
		}
		if exit != nil {
			r.report.Events["retirement"]++
		}
	}
	for _, m := range leftOut {
		m.resetData(joining)
	}
	return true
}
