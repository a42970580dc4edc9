package cli

import (
	"slices"
	"testing"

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
