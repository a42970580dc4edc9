package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// This file damages payload files, and checks that the cluster survives the damage. No step damages
// the last good copy of a message, so every message must still be delivered.

// payloadFiles returns the contents of a machine's payload files, by path.
func (m *machine) payloadFiles() map[string][]byte {
	paths, _ := filepath.Glob(filepath.Join(m.dir, storage.BacklogDir, "*")) // The pattern is valid.
	files := map[string][]byte{}
	for _, path := range paths {
		if data, err := os.ReadFile(path); err == nil { // The node may have removed the file since the Glob.
			files[path] = data
		}
	}
	return files
}

// damage picks a message that is in the payload files of some of the machines. It calls harm
// for each file that has the message, with the offset of its payload.
func (r *run) damage(s Step, harm func(m *machine, path string, data []byte, at int) error) {
	r.calm = false
	// Wait until all nodes are idle. Otherwise the damage could fall between a node's check of its payload
	// files and its log truncation, and the node would lose the payload from both the file and the log.
	synctest.Wait()
	machines, files, names := r.aim(s.Targets[0]), map[*machine]map[string][]byte{}, []string(nil)
	for _, m := range machines {
		files[m] = m.payloadFiles()
		for _, data := range files[m] {
			names = append(names, messagesIn(data)...)
		}
	}
	if names = r.ledger.unacked(names); len(names) == 0 {
		return
	}
	name := r.pickVictim(names)
	for _, m := range machines {
		for path, data := range files[m] {
			if at := bytes.Index(data, []byte("<"+name+">")); at >= 0 {
				if err := harm(m, path, data, at); !errors.Is(err, fs.ErrNotExist) {
					r.must(err)
				}
			}
		}
	}
}

// pickVictim chooses the message to damage. It favors the cases in which the cluster is most likely to
// lose the last good copy. It therefore prefers a message of which a stopped machine has a copy. Among
// such messages it often picks one of the newest, which that machine has only in its log.
func (r *run) pickVictim(names []string) string {
	for _, m := range r.where(func(m *machine) bool { return m.running() == nil }) {
		if held := r.ledger.heldBy(m.name, names); len(held) > 0 && !r.dice.oneIn(4) {
			names = held[oneOf(r.dice, 0, max(len(held)-5, 0)):]
		}
	}
	return oneOf(r.dice, names...)
}

func (r *run) flip(s Step) {
	r.damage(s, func(m *machine, path string, data []byte, at int) error {
		if !r.mayLose(m, messagesIn(data[at:])[:1], true) {
			return nil
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte{data[at] ^ 1<<r.dice.below(8)}, int64(at))
		return errors.Join(err, f.Close())
	})
}

func (r *run) deleteFile(s Step) {
	r.damage(s, func(m *machine, path string, data []byte, _ int) error {
		if !r.mayLose(m, messagesIn(data), true) {
			return nil
		}
		return os.Remove(path)
	})
}

// keepsLog reports false if the machine is replacing its log with a snapshot. That log cannot be used to
// repair a payload that is damaged from now on, because the machine has already chosen which payloads to
// copy out of the log before discarding it.
func (m *machine) keepsLog() bool {
	snapshots, _ := os.ReadDir(filepath.Join(m.dir, storage.SnapshotsDir)) // A new machine has no such directory.
	return !slices.ContainsFunc(snapshots, func(s fs.DirEntry) bool {
		var term, index uint64
		_, err := fmt.Sscanf(s.Name(), "%d-%d-", &term, &index)
		return err != nil || index > m.lastLogged.Load()
	})
}

// mayLose reports whether machine m may lose the named messages from its payload files. It may if each
// unacked message has a good copy in another voter's payload files or in a voter's log. The log of m
// itself counts only if ownLog is true. If mayLose reports true, it also records that the copies in m's
// files are no longer good.
func (r *run) mayLose(m *machine, names []string, ownLog bool) bool {
	var others, loggers []string
	for _, other := range r.where(func(other *machine) bool { return other.role == voter }) {
		if other != m {
			others = append(others, other.name)
		}
		if (other != m || ownLog) && other.keepsLog() {
			loggers = append(loggers, other.name)
		}
	}
	if !r.ledger.giveUp(m.name, names, others, loggers) {
		return false
	}
	r.report.Events["damage"]++
	m.damaged = true
	r.log.Info(fmt.Sprintf("%s loses its copies of %.200s", m.name, fmt.Sprint(names)))
	return true
}

// move opens a job that moves the visible messages to another queue, where they get new ids.
func (r *run) move(Step) {
	c := &client{run: r}
	r.operators.Go(func() {
		out := c.do(fsm.Command{
			Op: fsm.OpOpenJob, Spool: fsm.DefaultSpool, Queue: queues[0], Name: fmt.Sprint("job", r.dice.below(1e9)),
			JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, State: fsm.StateVisible, To: queues[1]},
		})[0]
		r.log.Info("move", "code", out.Result.Code, "error", out.Err)
	})
}

// thin acks three of every four waiting messages, which leaves the payload files worth compacting.
func (r *run) thin(Step) {
	c := &client{run: r}
	r.operators.Go(func() {
		_ = c.drainMirrors() // If this fails, there is only less to compact.
		leases := slices.DeleteFunc(c.receive(queues[0], fsm.MaxReceiveCount), func(l *lease) bool { return l.id.Message%4 == 0 })
		c.addResults(leases)
		c.ackOnce(leases)
	})
}

// backUp reads a backup from the machine. The backup must contain every message that was acknowledged
// before it began and was never delivered, and every such result. The node may always refuse the request. Only during faults
// may it abort the backup or leave payloads out.
func backUp(m *machine, _ Step) {
	r, p := m.run, m.running()
	if p == nil {
		return
	}
	strict, before := r.calm, r.ledger.undelivered(r.ledger.all())
	take := func() {
		found, leftOut, err := readBackup(p)
		if errors.Is(err, fsm.ErrNotApplied) || !strict && (err != nil || leftOut > 0) || !p.alive() {
			return
		}
		for _, message := range r.ledger.undelivered(before) {
			if !found[message.payload] {
				r.violate(ruleBackup, "a backup of %s lacks %s (%d payloads left out, error: %v)", m.name, message.name, leftOut, err)
			}
		}
	}
	if strict {
		take()
	} else {
		r.operators.Go(take)
	}
}

func readBackup(p *process) (payloads map[string]bool, leftOut int, err error) {
	backup, err := p.Backup(context.Background())
	if err != nil {
		return nil, 0, err
	}
	var b bytes.Buffer
	written := make(chan error, 1)
	go func() {
		_, err := backup.WriteTo(&b)
		written <- err
	}()
	// Stop waiting if the node crashes. A real client would lose its connection then, but a simulated crash
	// does not stop the goroutine above, which keeps trying to obtain the payloads for the backup.
	for done := false; !done; {
		select {
		case err = <-written:
			done = true
		case <-time.After(time.Second):
			err, done = errCrashed, !p.alive()
		}
	}
	if err != nil {
		return nil, 0, err
	}
	state, err := snapshot.Read(&b)
	if err != nil {
		p.machine.run.violate(ruleBackup, "a backup of %s cannot be read: %v", p.machine.name, err)
		return nil, 0, err
	}
	payloads = map[string]bool{}
	for q := range state.Image().Queues() {
		for message := range q.Contents(state.NowMs()) {
			if message.Load() == nil { // The backup may have left the payload out.
				payloads[message.Payload] = true
			}
		}
		for output := range q.Outputs() {
			payloads[output.Text.Payload] = true
		}
	}
	return payloads, len(snapshot.LeftOut(state)), nil
}
