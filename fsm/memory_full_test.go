package fsm_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// Grows reports true only for a command that would store more data. A duplicate or a command that will be
// rejected stores nothing.
func TestGrows(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 60 })
	r.create("unkeyed", nil)
	r.ok(fsm.Command{Op: fsm.OpCreateSpool, Spool: "team"})
	r.ok(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ConnectorDocument, Name: "c", Payload: "{}"})
	r.ok(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "ch", Payload: "{}"})
	sent := keyedSend("q", "k")
	r.ok(sent)
	claim := fsm.Command{Op: fsm.OpClaim, Name: "ch", Key: fsm.FingerprintOf("k"), Owner: fsm.Owner{1}, MaxKeys: 10, LapseMs: 1000, WindowSeconds: 60}
	r.ok(claim)
	other, nowhere := claim, claim
	other.Key, nowhere.Name = fsm.FingerprintOf("l"), "none"
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.ok(fsm.Command{Op: fsm.OpMoveMark, Name: "ch", Source: source})
	record := func(generation, after, offset uint64) fsm.Command {
		c := record(generation, after, offset)
		c.Name = "ch"
		return c
	}
	r.ok(record(1, 0, 0))
	settled := record(1, 1, 1)
	settled.WindowSeconds, settled.Key, settled.MaxKeys = 60, fsm.FingerprintOf("settled"), 10
	r.ok(settled)
	settled.After, settled.Offset = 2, 2
	for _, test := range []struct {
		name string
		c    fsm.Command
		want bool
	}{
		{"a record", record(1, 2, 2), true},
		{"the record behind it", record(1, 3, 3), true},
		{"a record again", record(1, 0, 0), false},
		{"a record of who was replaced", record(2, 2, 2), false},
		{"a record whose key is settled", settled, false},
		{"a send", fsm.Command{Op: fsm.OpSend, Queue: "q"}, true},
		{"a new key", keyedSend("q", "l"), true},
		{"a repeat", sent, false},
		{"to no queue", fsm.Command{Op: fsm.OpSend, Queue: "none"}, false},
		{"a key that is not taken", keyedSend("unkeyed", "l"), false},
		{"a new claim", other, true},
		{"a claim again", claim, false},
		{"a claim for no channel", nowhere, false},
		{"a new queue", fsm.Command{Op: fsm.OpCreateQueue, Queue: "new"}, true},
		{"a queue again", fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"}, false},
		{"a new spool", fsm.Command{Op: fsm.OpCreateSpool, Spool: "new"}, true},
		{"a spool again", fsm.Command{Op: fsm.OpCreateSpool, Spool: "team"}, false},
		{"a new document", fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ConnectorDocument, Name: "d"}, true},
		{"a document in place of another", fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ConnectorDocument, Name: "c"}, false},
	} {
		if test.c.Spool == "" {
			test.c.Spool = fsm.DefaultSpool
		}
		if !test.c.Adds() {
			t.Errorf("%s adds nothing", test.name)
		}
		if got := r.m.Grows(r.nowMs, &test.c); got != test.want {
			t.Errorf("%s: the state grows: %v", test.name, got)
		}
	}
	if sent.Spool = fsm.DefaultSpool; !r.m.Grows(r.nowMs+60_000, &sent) {
		t.Error("a key is remembered beyond its window")
	}
	r.ok(send("unkeyed", "123"))
	replace := withLease(fsm.OpAckAndSend, r.ok(recv("unkeyed")))
	for payload, want := range map[string]bool{"12": false, "123": false, "1234": true} {
		if replace.Payload = payload; r.m.Grows(r.nowMs, &replace) != want {
			t.Errorf("%q in place of 123: the state grows: %v", payload, !want)
		}
	}
	for _, c := range []fsm.Command{{Op: fsm.OpAck}, {Op: fsm.OpAckAndSend}, {Op: fsm.OpReceive}, {Op: fsm.OpDeleteQueue}, {Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument}} {
		if c.Adds() {
			t.Errorf("command %d is refused where it makes room", c.Op)
		}
	}
}

// The identity of the full node survives the encoding of a forwarded result.
func TestAFullNodeIsNamedInForwardedResults(t *testing.T) {
	want := fsm.FullNode{Name: "n2", On: fsm.OnDisk, Holder: "queue holds", Holds: "2 messages", IsFed: true}
	r := want.Refusal()
	got, err := decodeResults(fsm.AppendResult(nil, &r), 1)
	if err != nil || got[0].FullNode() == nil || *got[0].FullNode() != want {
		t.Errorf("%+v, %v", got, err)
	}
	want.Holder = "topic " + strings.Repeat("t", fsm.MaxTopicNameBytes)
	r = want.Refusal()
	if got, err = decodeResults(fsm.AppendResult(nil, &r), 1); err != nil || got[0].FullNode().Holds != want.Holds {
		t.Errorf("with the longest name: %+v, %v", got, err)
	}
	if r := (fsm.Result{Code: fsm.CodeSpoolFull, Quota: fsm.QuotaMessages, Max: 7}); r.FullNode() != nil {
		t.Error("a spool at its cap is taken for a full node")
	}
}
