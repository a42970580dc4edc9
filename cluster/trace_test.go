package cluster

import (
	"net"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/await"
)

// A follower forwards a traced command to an older leader without its span context.
func TestTracesGoOnlyToLeadersThatSupportThem(t *testing.T) {
	t.Parallel()
	here, there := net.Pipe()
	l := peer.NewLink("leader", here)
	defer l.Close()
	f := newForwarder(func() *peer.Link { return l }, func(int) {})
	_, span := sdktrace.NewTracerProvider().Tracer("").Start(t.Context(), "forward")
	forward := func() peer.Frame {
		t.Helper()
		cmd := keyed("q", "k", "x")
		c := newCall(1, nil)
		c.items[0].cmd, c.items[0].span = &cmd, span
		items := c.begin(callID{})
		c.expect(items)
		f.submit(items...)
		fr, err := peer.ReadFrame(there)
		if err != nil {
			t.Fatal(err)
		}
		return fr
	}
	for _, told := range []peer.Process{{}, {LastFrame: peer.FrameTracedPropose - 1}} {
		l.SetProcess(told)
		if fr := forward(); fr.Type != peer.FramePropose {
			t.Errorf("a peer that told %+v gets a frame of type %d", told, fr.Type)
		}
	}
	l.SetProcess(peer.Process{LastFrame: peer.FrameTracedPropose})
	fr := forward()
	ts, proposal, err := decodeTraces(fr.Payload)
	if fr.Type != peer.FrameTracedPropose || err != nil || ts[0].Get("traceparent") == "" {
		t.Fatalf("a peer that knows traces gets a frame of type %d with %v, %v", fr.Type, ts, err)
	}
	if _, cmds, err := decodeProposal(proposal); err != nil || len(cmds) != 1 {
		t.Errorf("with it come %d commands, %v", len(cmds), err)
	}
}

// TestFollowerBeforeReplayKeepsTraces forwards through a follower that has not applied the
// adoption entry yet, as happens right after a restart.
func TestFollowerBeforeReplayKeepsTraces(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	leader := c.leader()
	makeQueue(t, leader, "q")
	c.settled()
	follower := c.others(name(leader))[0]
	await.Until(t, "the leader has reported the adoption", func() bool {
		status, _ := follower.mesh.view(leader.self)
		return status.Adopted == fsm.LastVersion
	})
	follower.replica.rules.Store(0) // The next entry that it applies restores the value.
	send := keyed("q", "k", "x")
	send.Trace = fsm.ParseTraceContext("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	mustDo(t, follower, send)
	if got := mustDo(t, leader, fsm.Command{Op: fsm.OpReceive, Queue: "q"}); got.Trace != send.Trace {
		t.Errorf("the message has the trace context %v, want %v", got.Trace, send.Trace)
	}
}

// TestUninformedFollowerKeepsTraces covers a joining node that knows neither the log nor the
// leader's status. The command must be retried with its trace context.
func TestUninformedFollowerKeepsTraces(t *testing.T) {
	view := newRaftView()
	g := &versionGate{applied: func() fsm.Version { return 0 }, raft: view, mesh: &mesh{raft: view}}
	traced := fsm.ParseTraceContext("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	send := fsm.Command{Op: fsm.OpSend, Trace: traced}
	if err := g.dropUnsupportedTrace(&send); err != errNotLeader || send.Trace != traced {
		t.Errorf("before the leader's status: %v, trace context %v", err, send.Trace)
	}
	view.leadership.Store(new(leadership))
	if err := g.dropUnsupportedTrace(&send); err != nil || send.Trace != (fsm.TraceContext{}) {
		t.Errorf("at the leader of an older cluster: %v, trace context %v", err, send.Trace)
	}
}
