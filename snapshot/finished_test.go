package snapshot_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// withResults adds a queue with a result, a cancelled message, a failed one that was discarded, and one that is running
// and has reported its progress.
func withResults(t testing.TB, m *fsm.Machine) *fsm.Machine {
	f := &feeder{t: t, m: m, index: m.AppliedIndex(), nowMs: m.NowMs()}
	f.apply(fsm.AdoptRules(fsm.Results, false))
	f.apply(fsm.Command{Op: fsm.OpCreateSpool, Spool: "jobs"})
	f.apply(fsm.Command{Op: fsm.OpCreateQueue, Spool: "jobs", Queue: "exports", Patch: fsm.FullPatch(fsm.Settings{ResultRetentionSeconds: 3600})})
	inGroup, _ := fsm.NewEnvelope("monthly", nil)
	ofTenant, _ := inGroup.WithTenant("acme")
	for _, c := range []fsm.Command{
		{Op: fsm.OpAck, HasResult: true, Payload: "31 rows"}, {Op: fsm.OpDiscard}, {Op: fsm.OpFail, Reason: "no such month"}, {Op: fsm.OpReport, Payload: "50%"},
	} {
		f.apply(fsm.Command{Op: fsm.OpSend, Spool: "jobs", Queue: "exports", Envelope: ofTenant})
		got := f.apply(fsm.Command{Op: fsm.OpReceive, Spool: "jobs", Queue: "exports"})[0]
		c.Spool = "jobs"
		c.Token = fsm.Token{Sort: fsm.Lease, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves}
		f.apply(c)
		if c.Op == fsm.OpFail {
			f.apply(fsm.Command{Op: fsm.OpDiscard, Spool: "jobs", Token: fsm.Token{Sort: fsm.Handle, Queue: got.ID.Queue, Message: got.ID.Message, Moves: got.Moves + 1}})
		}
	}
	return f.m
}

func TestABackupNamesTheResultsThatItLacks(t *testing.T) {
	m := fsm.New()
	(&feeder{t: t, m: m, nowMs: startMs}).apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
	withResults(t, m)
	for run := range m.Image().Oldest() {
		if run.First().IsOutput() {
			m.Move(run, strings.NewReader("damaged bytes"), 0)
		}
	}
	var backup bytes.Buffer
	if err := snapshot.WriteBackup(&backup, m.Image(), func(fsm.Stored, error) (string, error) { return "", snapshot.ErrLeaveOut }); err != nil {
		t.Fatal(err)
	}
	_, listed, err := snapshot.CheckBackup(bytes.NewReader(backup.Bytes()))
	const want = "the results or progress of 2 of the messages of queue exports in spool jobs"
	if err != nil || len(listed) != 1 || listed[0].String() != want {
		t.Fatalf("the backup lacks %v (%v)", listed, err)
	}

	restored, err := snapshot.Read(&backup)
	if err != nil {
		t.Fatal(err)
	}
	snapshot.LeftOut(restored).Drop(restored)
	for number, want := range map[uint64]fsm.Stage{1: fsm.StageGone, 2: fsm.StageCancelled, 3: fsm.StageFailed, 4: fsm.StageRunning} {
		if s := restored.Status("jobs", fsm.Ref{ID: fsm.MessageID{Queue: 1, Message: number}}); s.Stage != want || s.HasOutput {
			t.Errorf("message %d has the status %+v", number, s)
		}
	}
}
