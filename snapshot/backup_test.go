package snapshot_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

func backUp(t *testing.T, m *fsm.Machine) []byte {
	t.Helper()
	var backup bytes.Buffer
	if err := snapshot.WriteBackup(&backup, m.Image(), func(fsm.Stored, error) (string, error) { return "", snapshot.ErrLeaveOut }); err != nil {
		t.Fatal(err)
	}
	return backup.Bytes()
}

// damage moves the payloads to a file, in which those that contain one of the words are damaged.
func damage(m *fsm.Machine, words ...string) {
	for run := range m.Image().Oldest() {
		text := strings.Join(run.Texts, "")
		for _, word := range words {
			text = strings.ReplaceAll(text, word, strings.ToUpper(word))
		}
		m.Move(run, strings.NewReader(text), 0)
	}
}

func TestTheManifestAgreesWithTheRecords(t *testing.T) {
	f := &feeder{t: t, m: withDeclarations(t, sharingMachine(t))}
	f.index, f.nowMs = f.m.AppliedIndex(), f.m.NowMs()
	const ranges = 2000 // Their manifest needs several blocks.
	for range ranges {
		f.do(fsm.Command{Op: fsm.OpSend, Queue: "a", Payload: "sound"})
		f.do(fsm.Command{Op: fsm.OpSend, Queue: "a", Payload: "broken"})
	}
	damage(f.m, "shared", "broken")
	backup := backUp(t, f.m)

	summary, lost, err := snapshot.CheckBackup(bytes.NewReader(backup))
	wantSummary, wantLost, errScan := snapshot.Scan(bytes.NewReader(backup), nil)
	_, errRead := snapshot.Read(bytes.NewReader(backup))
	if err := errors.Join(err, errScan, errRead); err != nil {
		t.Fatal(err)
	}
	if summary != wantSummary || !slices.Equal(lost, wantLost) || lost.Messages() != ranges+2 {
		t.Errorf("the manifest says %+v with %d losses, and the records %+v with %d", summary, lost.Messages(), wantSummary, wantLost.Messages())
	}
}

// Release 0.11.0 must be able to restore a backup of a cluster whose upgrade is held.
func TestAnEarlierFormatHasNoManifest(t *testing.T) {
	m := callMachine(t)
	var plain bytes.Buffer
	if err := snapshot.Write(&plain, m.Image()); err != nil || !bytes.Equal(backUp(t, m), plain.Bytes()) {
		t.Errorf("a backup in format 9 differs from a snapshot (%v)", err)
	}
	m = sharingMachine(t)
	damage(m, "separate")
	const want = "[message 2-1 of queue a in spool default message 3-1 of queue b in spool default]"
	if _, lost, err := snapshot.CheckBackup(bytes.NewReader(backUp(t, m))); err != nil || fmt.Sprint(lost) != want {
		t.Errorf("the backup lacks %v (%v)", lost, err)
	}
}
