package propose

import (
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

func TestABatchIsSmallOnlyAsAWhole(t *testing.T) {
	send := keyed("q", "k", strings.Repeat("x", 1000))
	for count, want := range map[int]bool{10: true, 100: false} {
		bundle, _ := fsm.Bundled(slices.Repeat([]fsm.Command{send}, count), MaxBatchBytes)
		for _, items := range [][]*Item{{{cmd: &bundle}}, slices.Repeat([]*Item{{cmd: &send, call: CallID{number: 1}}}, count)} {
			if new(byteLimiter).assign(items); (items[0].lane == laneExpress) != want {
				t.Errorf("%d messages in %d commands: overtaking is %t", count, len(items), !want)
			}
		}
	}
}

// Calls of all kinds arrive and end in any order.
func TestACallOvertakesEveryLargerKind(t *testing.T) {
	const small, receives, batch, large = int(kindSmall), int(kindConsumerBatch), int(kindSendBatch), int(kindLarge)
	send := keyed("q", "k", strings.Repeat("x", 1000))
	for seed := range uint64(50) {
		dice := rand.New(rand.NewPCG(seed, 0))
		var p byteLimiter
		var open [large + 1][]arrival
		for range 100 {
			kind := dice.IntN(len(open))
			if len(open[kind]) > 0 && dice.IntN(3) > 0 {
				p.abandon(open[kind][0])
				open[kind] = open[kind][1:]
				continue
			}
			c := send
			switch kind {
			case receives:
				c = fsm.Command{Op: fsm.OpReceiveMany, Count: batchMessages + dice.Uint32N(100)}
			case batch:
				c, _ = fsm.Bundled(slices.Repeat([]fsm.Command{send}, 40+dice.IntN(500)), MaxBatchBytes)
			case large:
				c.Payload = strings.Repeat("x", largeMessageBytes<<dice.IntN(6))
			}
			i := &Item{cmd: &c}
			waitsItsTurn := func(m arrival) bool { return m.express == 0 }
			want := kind == small || slices.ContainsFunc(slices.Concat(open[kind+1:]...), waitsItsTurn)
			if open[kind] = append(open[kind], p.offer(i, 1)...); (i.lane == laneExpress) != want {
				t.Fatalf("seed %d: beside %d large calls, overtaking is %t for kind %d", seed, len(open[large]), !want, kind)
			}
		}
	}
}

func TestABatchHasTheExpressShareDuringOverload(t *testing.T) {
	bundle, _ := fsm.Bundled(slices.Repeat([]fsm.Command{keyed("q", "k", strings.Repeat("x", 1000))}, 100), MaxBatchBytes)
	p := byteLimiter{open: 10 << 20, rate: 1 << 20, measured: time.Now(), slowSince: arrival{at: time.Now().Add(-time.Minute)}}
	if admitted := p.offer(&Item{cmd: &bundle}, 10); len(admitted) != 1 {
		t.Errorf("%d batches were admitted, want the one that fits into the share", len(admitted))
	}
}

func TestNoBatchGivesWayOnSlowHardware(t *testing.T) {
	sends, _ := fsm.Bundled(slices.Repeat([]fsm.Command{keyed("q", "k", strings.Repeat("x", 1000))}, 100), MaxBatchBytes)
	for _, c := range []fsm.Command{sends, {Op: fsm.OpReceiveMany, Count: 100}} {
		p := byteLimiter{rate: 1 << 20, measured: time.Now(), slowSince: arrival{at: time.Now().Add(-time.Minute)}}
		i := &Item{cmd: &c}
		if p.offer(i, 1); p.overloaded || i.lane != laneExpress {
			t.Errorf("%v: overloaded is %t, and overtaking %t", c.Op, p.overloaded, i.lane == laneExpress)
		}
	}
}

// A command in the log has an unknown outcome if the quorum is lost, whereas a queued one is refused.
func TestSmallCommandsStayQueuedBehindABatchThatLeavesRoomInTheWindow(t *testing.T) {
	for seed := range uint64(50) {
		dice, p := rand.New(rand.NewPCG(seed, 0)), newPlanner(t, 0)
		p.add(0, sendBatchBytes+dice.IntN(baseWindowBytes/2))
		p.expect(t, "nothing is in flight", 0)
		var burst []int
		for range 1 + dice.IntN(64) {
			burst = append(burst, p.slots)
			p.add(0, dice.IntN(1000))
			p.expect(t, "the batch has not been committed")
		}
		p.inFlight = nil
		p.expect(t, "the burst shares the next entry", burst...)
	}
}

func (p *planner) expedite() {
	p.proposing = true // The test takes the entry itself.
	p.Expedite()
	p.proposing = false
}

func TestExpeditedCommandsGetAnEntryOnlyBehindAnImport(t *testing.T) {
	p := newPlanner(t, 0)
	p.add(0, overlapBytes)
	p.expect(t, "nothing is in flight", 0)
	p.expedite()
	p.add(0, 10, 2*largeMessageBytes, 10)
	p.expect(t, "these commands came after the request")
	p.expedite()
	p.expect(t, "the small commands get an entry", 1, 3)
	p.add(0, 10)
	p.expect(t, "that entry has served the request")
	p.expedite()
	p.expect(t, "another request gets another entry", 4)
	p.inFlight = p.inFlight[1:]
	p.add(0, 10, overlapBytes)
	p.expedite()
	p.expect(t, "the import has nothing in flight, so it is the turn of the oldest", 2, 5, 6)
}

func TestAJobsSendWaitsForItsReceiveUntilTheNextCommit(t *testing.T) {
	const large = MaxBatchBytes * 3 / 4
	for _, roundTrip := range []time.Duration{0, distantRoundTrip} {
		p := newPlanner(t, roundTrip)
		p.add(0, large, large, large)
		p.expect(t, "nothing is in flight", 0)
		p.ExpectReceive()
		p.add(0, 10)
		if roundTrip == distantRoundTrip {
			p.expect(t, "on a slow network it does not wait", 3)
			continue
		}
		p.expect(t, "the send waits, and no batch passes it")
		p.add(0, 10)
		p.inFlight = nil
		p.onEntryEnded(1, false)
		p.expect(t, "it shares an entry with what has arrived since", 3, 4)
		p.ExpectReceive()
		p.add(0, 10)
		p.expect(t, "the next job does not take the import's turn", 1)
	}
}

// Jobs, commits and fsyncs come in any order, but a job arrives before each decision.
func TestAFloodOfJobsLeavesTheImportAnEntryInFlight(t *testing.T) {
	for seed := range uint64(50) {
		dice, p := rand.New(rand.NewPCG(seed, 0)), newPlanner(t, 0)
		p.add(0, slices.Repeat([]int{MaxBatchBytes / 4}, 12)...)
		withoutImport := 0 // the entries since the import last had one in flight
		for step := 0; p.queue.bytes >= MaxBatchBytes; step++ {
			if len(p.inFlight) > 0 && dice.IntN(2) == 0 {
				p.inFlight = p.inFlight[1:]
				p.onEntryEnded(1, false)
			}
			p.ExpectReceive()
			p.add(0, 10)
			p.expedite()
			if next := p.next(); next != nil {
				next.stampMs, p.proposing, p.storing = p.stamp(), false, false
				withoutImport++
			}
			if slices.ContainsFunc(p.inFlight, (*proposal).storesBulk) {
				withoutImport = 0
			}
			if withoutImport > 1 || step > 200 {
				t.Fatalf("seed %d: the import still waits at step %d", seed, step)
			}
		}
	}
}

// silentLeader is the other end of a forwarder's link. The forwarder has a batch with groups in flight.
type silentLeader struct {
	*Forwarder
	t    *testing.T
	conn net.Conn
}

func newSilentLeader(t *testing.T) *silentLeader {
	here, there := net.Pipe()
	l := peer.NewLink("leader", here)
	t.Cleanup(l.Close)
	f := NewForwarder(func() *peer.Link { return l }, func(int) {})
	f.out, f.outCommands = 1, 1000
	return &silentLeader{f, t, there}
}

// submitSmall submits a small send, which must stay queued.
func (l *silentLeader) submitSmall(slot int) *Item {
	l.t.Helper()
	i := new(outcomes).item(slot, keyed("q", key(slot), "x"))
	if l.Submit(i); i.state.Load() != itemQueued {
		l.t.Fatalf("command %d went to a silent leader", slot)
	}
	return i
}

func (l *silentLeader) expect(typ peer.FrameType) peer.Frame {
	l.t.Helper()
	fr, err := peer.ReadFrame(l.conn)
	if err != nil || fr.Type != typ {
		l.t.Fatalf("a frame of type %d, want %d: %v", fr.Type, typ, err)
	}
	return fr
}

func (l *silentLeader) respond(question peer.Frame) {
	l.t.Helper()
	response := peer.Frame{Type: peer.FrameTerm, ID: question.ID}
	if _, err := l.conn.Write(response.Append(nil)); err != nil {
		l.t.Fatal(err)
	}
}

func TestSmallCommandsFollowABatchOnlyToALeaderThatResponds(t *testing.T) {
	l := newSilentLeader(t)
	for _, burst := range []int{1, 32} {
		for slot := range burst {
			l.submitSmall(slot)
		}
		l.respond(l.expect(peer.FrameConfirm))
		if _, cmds, err := proposalOf(l.expect(peer.FramePropose).Payload); err != nil || len(cmds) != burst {
			t.Fatalf("%d of %d commands followed the response: %v", len(cmds), burst, err)
		}
	}
}

func TestTheResponseOfAnEarlierLeaderReleasesNoSmallCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSilentLeader(t)
		i := l.submitSmall(0)
		question := l.expect(peer.FrameConfirm)
		l.mu.Lock()
		l.leaders++
		l.mu.Unlock()
		l.respond(question)
		if synctest.Wait(); i.state.Load() != itemQueued {
			t.Error("the command was forwarded")
		}
	})
}

func TestABrokenLinkRefusesTheSmallCommandsThatAwaitedItsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSilentLeader(t)
		i := l.submitSmall(0)
		l.expect(peer.FrameConfirm)
		l.conn.Close()
		if synctest.Wait(); !errors.Is(i.to.(*outcomes).got[0].Err, fsm.ErrNoLeader) {
			t.Errorf("the outcomes are %+v", i.to.(*outcomes).got)
		}
	})
}

func TestFramesInFlightStayWithinTheirLimit(t *testing.T) {
	for inFlight := range maxForwards + 1 {
		f, o := &Forwarder{pumping: true, out: inFlight}, new(outcomes)
		f.Submit(o.item(0, keyed("q", "large", strings.Repeat("x", 64<<10))), o.item(1, keyed("q", "small", "x")))
		if f.due() {
			f.nextFrames(nil)
		}
		bothFit := inFlight+2 <= maxForwards
		if f.out > maxForwards || bothFit && f.out != inFlight+2 {
			t.Errorf("%d frames in flight became %d", inFlight, f.out)
		}
	}
}

// Calls of any size arrive while frames end in any order.
func TestFramesKeepSmallCallsApartAndAllCallsInOrder(t *testing.T) {
	payload := strings.Repeat("x", 64<<10)
	for seed := range uint64(50) {
		dice, o := rand.New(rand.NewPCG(seed, 0)), new(outcomes)
		f := &Forwarder{pumping: true} // The test takes the frames itself, as if the leader responded at once.
		var inFlight []*sentFrame
		nextSlot, unsent := map[CallID]int{}, 0
		for call := uint64(1); call <= 100 || len(inFlight) > 0; call++ {
			if call <= 100 {
				items, size := make([]*Item, 1+dice.IntN(2)*dice.IntN(60)), 16<<dice.IntN(13)
				for slot := range items {
					items[slot] = o.item(slot, keyed("q", "k", payload[:size]))
					items[slot].call.number = call
				}
				f.Submit(items...)
				unsent += len(items)
			}
			if len(inFlight) > 0 && dice.IntN(2) == 0 {
				n := dice.IntN(len(inFlight))
				f.release(inFlight[n])
				inFlight = slices.Delete(inFlight, n, n+1)
			}
			earlier := len(inFlight)
			for before := -1; (f.due() || f.shouldAskLeader()) && before < len(inFlight); {
				before, inFlight = len(inFlight), f.nextFrames(inFlight)
			}
			for _, fr := range inFlight[earlier:] {
				if fr.express > 0 && fr.hasOrdinary() {
					t.Fatalf("seed %d: a frame mixes small and large calls", seed)
				}
				for _, i := range fr.items {
					if i.slot != nextSlot[i.call] {
						t.Fatalf("seed %d: call %d is out of order", seed, i.call.number)
					}
					nextSlot[i.call]++
					unsent--
				}
			}
			if f.queue.express > 0 && f.outExpress == 0 && f.out+framesAtOnce <= maxForwards {
				t.Fatalf("seed %d: a small call waits for large ones", seed)
			}
		}
		if unsent != 0 || f.outExpress != 0 || f.outBytes != 0 {
			t.Fatalf("seed %d: %d commands are unsent, and %d small ones and %d bytes count as in flight", seed, unsent, f.outExpress, f.outBytes)
		}
	}
}
