package propose

import (
	"net"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestTicketsNameForwardedSendsAndAcks(t *testing.T) {
	first, second := &forwarded{id: 1 << 60}, &forwarded{id: 7}
	of := func(to sink, slot int, op fsm.Op) *Item { return &Item{cmd: &fsm.Command{Op: op}, to: to, slot: slot} }
	tickets := ticketsOf([]*Item{
		of(new(call), 0, fsm.OpSend),
		of(first, 2, fsm.OpSend), of(first, 3, fsm.OpAck), of(first, 4, fsm.OpReceive), of(first, 5, fsm.OpSend),
		of(second, 6, fsm.OpSend), of(second, maxBatchCommands-1, fsm.OpSend),
		of(&truncatedSend{to: second}, 0, fsm.OpSendInOrder),
	})
	want := []ticket{{1 << 60, 2, 1, 2}, {1 << 60, 5, 4, 1}, {7, 6, 5, 1}, {7, maxBatchCommands - 1, 6, 1}}
	var got []ticket
	eachTicket(append(encodeTickets(tickets), 1, 2, 3), func(t ticket) { got = append(got, t) })
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A follower can learn the result of a forwarded command in two ways. The leader sends it in a response.
// The follower also computes it when it applies the log entry, in which a [ticket] marks the follower's
// commands. The command must be resolved only once. The test needs no explicit check for that, because the
// outcomes type panics on a second result.
func TestAForwardedCommandIsSettledOnce(t *testing.T) {
	here, there := net.Pipe()
	l := peer.NewLink("leader", here)
	defer l.Close()
	f, o := NewForwarder(func() *peer.Link { return l }, func(int) {}), new(outcomes)
	f.Submit(o.item(0, keyed("q", "a", "")), o.item(1, keyed("q", "b", "")), o.item(2, keyed("q", "c", "")))
	frame, err := peer.ReadFrame(there)
	if err != nil {
		t.Fatal(err)
	}
	own := []fsm.Result{{Code: fsm.CodeEmpty}, {Code: fsm.CodeDuplicate}}
	f.OnApplied(encodeTickets([]ticket{
		{frame.ID, 1, 1, 1},
		{frame.ID + 1, 0, 0, 1}, // a ticket for another follower
		{frame.ID, 2, 0, 2},     // refers to commands beyond the end of the forwarded frame
		{frame.ID, 0, 2, 1},     // refers to a command beyond the end of the log entry
	}), own)
	response := peer.Frame{Type: peer.FrameResults, ID: frame.ID, Payload: appendResults(nil, 0, make([]fsm.Outcome, 3))}
	if _, err := there.Write(response.Append(nil)); err != nil {
		t.Fatal(err)
	}
	await.Until(t, "the frame is released", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.out == 0 && f.outCommands == 0 && len(f.frames) == 0
	})
	f.OnApplied(encodeTickets([]ticket{{frame.ID, 0, 0, 2}}), own)
	for slot, want := range []fsm.Code{fsm.CodeOK, fsm.CodeDuplicate, fsm.CodeOK} {
		if got, settled := o.got[slot]; !settled || got.Err != nil || got.Result.Code != want {
			t.Errorf("command %d: %+v, want code %d", slot, got, want)
		}
	}
}
