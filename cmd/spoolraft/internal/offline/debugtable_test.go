package offline

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestDebugTableNamesTheTopic(t *testing.T) {
	for _, op := range []fsm.Op{fsm.OpSend, fsm.OpAckAndSend, fsm.OpCreateTopic, fsm.OpSubscribe} {
		if got := details(describeCommand(&fsm.Command{Op: op, Topic: "orders"}, false)); !slices.Contains(got, "topic orders") {
			t.Errorf("the details of command %d are %q", op, got)
		}
	}
}

func TestDebugLogShowsACompressedPayloadAsItWasSent(t *testing.T) {
	send := &fsm.Command{Op: fsm.OpSend, Payload: string(make([]byte, 1000))}
	got, want := describeCommand(send.Compressed(), true), describeCommand(send, true)
	if string(got.Payload) != send.Payload || got.PayloadDigest != want.PayloadDigest {
		t.Errorf("got %d bytes with the digest %s, want %s", len(got.Payload), got.PayloadDigest, want.PayloadDigest)
	}
}

// TestDebugLogOutput pins the output for each kind of entry.
func TestDebugLogOutput(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	lease, handle := fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 7, Moves: 3}, fsm.Token{Sort: fsm.Handle, Queue: 1, Message: 8}
	entries := []storage.LogEntry{
		{Index: 1, Term: 1, Kind: storage.EntryConfiguration, Members: []string{"n1/00 Voter", "n2/01 Nonvoter"}},
		{Index: 2, Term: 2, Kind: storage.EntryNoop, AppendedAt: at},
		{Index: 3, Term: 2, Kind: storage.EntryBatch, AppendedAt: at, Batch: fsm.Batch{NowMs: at.UnixMilli()}, Replayed: true, Hash: 1},
		{Index: 4, Term: 2, Kind: storage.EntryBatch, AppendedAt: at, Batch: fsm.Batch{NowMs: at.UnixMilli() + 1, Commands: []fsm.Command{
			{Op: fsm.OpInit, Secret: fsm.Secret{1, 2, 3}, ClusterID: "c1"},
			{Op: fsm.OpSetQuotas, Spool: "other", Quotas: fsm.Quotas{MaxMessages: 5}, Suspended: true},
			{Op: fsm.OpUpdateQueue, Spool: "other", Queue: "q", Patch: fsm.FullPatch(fsm.DefaultSettings())},
			{Op: fsm.OpDeleteQueue, Spool: "default", Queue: "q", UID: "u1"},
			{Op: fsm.OpSend, Spool: "default", Queue: "q", Keyed: true, Key: fsm.FingerprintOf("k"), Payload: "hello", DelaySeconds: 90},
			{Op: fsm.OpSend, Spool: "default", Queue: "q", Payload: ""},
			{Op: fsm.OpReceive, Spool: "default", Queue: "q"},
			{Op: fsm.OpRenew, Spool: "default", Token: lease},
			{Op: fsm.OpRecover, Spool: "default", Token: handle},
			{Op: fsm.Op(200), Spool: "default"},
		}}, Results: []fsm.Result{
			{}, {}, {Code: fsm.CodeQueueNotFound}, {}, {Code: fsm.CodeDuplicate, ID: fsm.MessageID{Queue: 1, Message: 4}},
			{ID: fsm.MessageID{Queue: 1, Message: 9}}, {ID: fsm.MessageID{Queue: 1, Message: 9}, Retries: 2, LeaseExpiresAtMs: at.UnixMilli()},
			{LeaseExpiresAtMs: at.UnixMilli()}, {Code: fsm.CodeNotFailed}, {Code: fsm.Code(200)},
		}, Replayed: true, Hash: 0xabc},
		{Index: 5, Kind: storage.EntryDamaged, Damage: "entry 5 does not have its checksum"},
		{Index: 6, Term: 2, Kind: storage.EntryOther},
		{Index: 7, Term: 2, Kind: storage.EntryBatch, Batch: fsm.Batch{NowMs: at.UnixMilli(), Commands: []fsm.Command{
			fsm.SendInOrder([]fsm.Command{{Op: fsm.OpSend, Queue: "q", Payload: "a"}, {Op: fsm.OpSend, Queue: "q", Payload: "b"}, {Op: fsm.OpSend, Queue: "q", Payload: "c"}}),
			{Op: fsm.OpDeadLetter, Queue: "q", Count: 5},
			{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fsm.FieldDeadLetterQueue, To: fsm.Settings{DeadLetterQueue: "dead"}}},
		}}, Results: []fsm.Result{{Code: fsm.CodeSpoolFull, Sent: []fsm.Sent{{ID: fsm.MessageID{Queue: 1, Message: 10}}}}, {}, {}}},
	}
	var table, lines strings.Builder
	for _, replay := range []bool{true, false} {
		f := debugLogFlags{replay: replay, payloads: !replay}
		for _, e := range entries {
			l := describeEntry(e, f.payloads)
			for _, row := range f.rows(l) {
				if len(row) != len(f.columns()) {
					t.Errorf("a row has %d cells: %q", len(row), row)
				}
				table.WriteString(strings.Join(row, " | ") + "\n")
			}
			text, err := json.Marshal(l)
			if err != nil {
				t.Fatal(err)
			}
			lines.WriteString(string(text) + "\n")
		}
	}
	golden(t, "debug-log", table.String())
	golden(t, "debug-log-json", lines.String())
}

var update = flag.Bool("update", false, "rewrite the golden files")

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || got != string(want) {
		t.Errorf("the output differs from %s (%v):\n%s", path, err, got)
	}
}
