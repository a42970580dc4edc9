package propose

import (
	"runtime"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// maxForwards limits the number of frames that a follower has sent to the leader and that have no response
	// yet. A frame is one request that carries one or more forwarded commands.
	maxForwards = 64
	// framesAtOnce is how many frames [Forwarder.nextFrames] can add.
	framesAtOnce = 2
	// maxForwardedBytes limits the total size of the requests that a follower has forwarded to the leader and
	// that have no response yet. Once the limit is reached, the follower forwards only the express lane, and
	// does not add it to the total. If it did, a steady stream of small calls could keep the total at the
	// limit, and a large command would wait forever.
	maxForwardedBytes = 4 << 20
	// A follower spreads its commands in flight over about minShares frames, plus one more frame for each
	// shareTime in the round-trip time. If there are few callers, each command therefore gets its own frame
	// without waiting. If there are many, their commands share frames.
	minShares = 4
	shareTime = 500 * time.Microsecond
)

// Forwarder sends a follower's commands to the leader, many in each frame. It never resends a frame. If
// the connection breaks when a frame may already have been sent, the outcome of the frame's commands is
// unknown.
type Forwarder struct {
	leader      func() *peer.Link
	sent        func(commands int)
	mu          sync.Mutex
	queue       commandQueue
	out         int // the number of frames sent to the leader in which some command has no outcome yet
	outBytes    int // the total size of those frames, except the ones sent while it was at or above maxForwardedBytes
	outCommands int
	outExpress  int           // how many of those commands took the express lane
	roundTrip   time.Duration // the round-trip time to the leader
	pumping     bool
	yielding    bool // whether a goroutine is yielding so that others can add commands to the next frame; it then calls pump
	asking      bool // whether [Forwarder.askLeader] awaits a response
	expedited   bool // whether that response has found express commands queued, and no frame has left since

	leaders int                   // the number of leader changes seen; each change restarts the count of frames that await a response
	frames  map[uint64]*sentFrame // the forwarded frames whose commands still await results, by request id
}

// NewForwarder returns a forwarder. The function leader returns the link to the leader, or nil if the
// leader is unknown or unreachable. The function sent is called for each frame, with the frame's number of
// commands.
func NewForwarder(leader func() *peer.Link, sent func(commands int)) *Forwarder {
	return &Forwarder{leader: leader, sent: sent, frames: make(map[uint64]*sentFrame)}
}

// Submit queues commands for the leader, and refuses them from the first that does not fit in the queue.
func (f *Forwarder) Submit(items ...*Item) {
	var refused []*Item
	f.mu.Lock()
	f.queue.dropWithdrawn()
	for i := range f.queue.limiter.withLanes(items) {
		if len(refused) == 0 && f.queue.fits(i, maxQueueBytes) {
			f.queue.push(i)
		} else {
			refused = append(refused, i)
		}
	}
	first := !f.yielding && (f.due() || f.shouldAskLeader())
	f.yielding = f.yielding || first
	f.mu.Unlock()
	RefuseAll(refused, ErrBusy)
	if first {
		runtime.Gosched() // Yield, so that runnable goroutines can add their commands to the same frame.
		f.mu.Lock()
		f.yielding = false
		f.mu.Unlock()
		f.pump()
	}
}

// pump sends frames for as long as [Forwarder.due] reports true, and calls [Forwarder.askLeader] for the express
// commands that remain. Only one goroutine sends at a time. If another goroutine is already sending, pump
// returns at once, and that goroutine sends the queued commands.
func (f *Forwarder) pump() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pumping {
		return
	}
	f.pumping = true
	for f.due() || f.shouldAskLeader() {
		l := f.leader()
		if l == nil {
			items := f.queue.drain()
			f.expedited = false
			f.mu.Unlock()
			RefuseAll(items, fsm.ErrNoLeader)
			f.mu.Lock()
			continue
		}
		if f.shouldAskLeader() {
			f.asking = true
			leaders := f.leaders
			f.mu.Unlock()
			f.askLeader(l, leaders)
			f.mu.Lock()
			continue
		}
		f.roundTrip, f.expedited = l.RoundTrip(), false
		frames := f.nextFrames(make([]*sentFrame, 0, framesAtOnce))
		if len(frames) == 0 {
			break
		}
		f.mu.Unlock()
		for _, fr := range frames {
			f.send(l, fr)
		}
		f.mu.Lock()
	}
	f.pumping = false
}

// nextFrames appends a frame of express commands, and one of the oldest ordinary commands if there is room for it. They
// travel apart, because the leader responds to a frame only when all of its commands have ended.
func (f *Forwarder) nextFrames(frames []*sentFrame) []*sentFrame {
	hasRoom := f.outBytes < maxForwardedBytes
	add := func(b batch) {
		if len(b.items) == 0 {
			return
		}
		if !hasRoom {
			b.bytes = 0
		}
		f.out++
		f.outBytes += b.bytes
		f.outCommands += len(b.items)
		f.outExpress += b.express
		frames = append(frames, &sentFrame{batch: b, left: len(b.items), leaders: f.leaders})
	}
	if f.queue.hasOrdinary() || !hasRoom {
		add(f.queue.takeExpress())
	}
	if hasRoom {
		add(f.queue.take())
	}
	return frames
}

// due reports whether the forwarder should send queued commands to the leader now. That
// requires enough queued commands or expedited ones, and room for their frames within maxForwards. If due
// reports false, the next command or response triggers another check.
func (f *Forwarder) due() bool {
	return (f.fillsFrame() || f.expedited) && f.out+framesAtOnce <= maxForwards
}

func (f *Forwarder) shares() int { return minShares + int(f.roundTrip/shareTime) }

func (f *Forwarder) fillsFrame() bool {
	return len(f.queue.items) > f.outCommands/f.shares() || f.queue.bytes >= MaxBatchBytes
}

// shouldAskLeader reports whether express commands wait only because ordinary ones are in flight.
func (f *Forwarder) shouldAskLeader() bool {
	dueInTheirLane := f.queue.express > f.outExpress/f.shares()
	alreadyAsked := f.asking || f.expedited
	return dueInTheirLane && !f.fillsFrame() && !alreadyAsked
}

// askLeader makes the queued express commands due once the leader has responded. At a silent leader, their outcome would
// become unknown, whereas the queue keeps them for the next one. A broken link makes them due too, so that they
// are refused or take a new link. The response counts only while f.leaders has the given value.
func (f *Forwarder) askLeader(l *peer.Link, leaders int) {
	var noTerm [8]byte // The leader responds whatever term the request has.
	l.Request(peer.FrameConfirm, noTerm[:], func(peer.Frame, error) (last bool) {
		f.mu.Lock()
		if f.leaders == leaders {
			f.asking, f.expedited = false, f.queue.express > 0
		}
		f.mu.Unlock()
		f.pump()
		return true
	})
}

// OnLeaderChanged resets the counts that limit how much the forwarder may have in flight. If the old
// leader hangs, the frames that were sent to it stay in flight until its link times out. Those frames must
// not delay the commands for the new leader.
func (f *Forwarder) OnLeaderChanged() {
	f.mu.Lock()
	f.leaders++
	f.out, f.outBytes, f.outCommands, f.outExpress = 0, 0, 0, 0
	f.asking = false
	f.mu.Unlock()
	f.pump()
}

func (f *Forwarder) send(l *peer.Link, fr *sentFrame) {
	f.sent(fr.commands)
	typ := peer.FramePropose
	if ts := tracesOf(fr.items); ts != nil {
		typ, fr.payload = peer.FrameTracedPropose, appendTraces(nil, ts)
	}
	fr.payload = appendProposal(fr.payload, fr.items)
	id := l.Request(typ, fr.payload, func(response peer.Frame, err error) (last bool) {
		if fr.onResponse(response, err) {
			f.release(fr)
		}
		return fr.complete()
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	if !fr.complete() {
		fr.id, f.frames[id] = id, fr
	}
}

// OnApplied delivers the results of forwarded commands as soon as this follower has applied their log
// entry, without waiting for the leader's response. It skips the commands whose results the leader has
// already sent.
//
// The tickets parameter is the entry's Extensions field. In that field, the leader has recorded which of
// the entry's commands came from which forwarded request (see [ticket]).
func (f *Forwarder) OnApplied(tickets []byte, results []fsm.Result) {
	eachTicket(tickets, func(t ticket) {
		f.mu.Lock()
		fr := f.frames[t.request]
		f.mu.Unlock()
		if fr != nil && t.position+t.count <= len(results) && fr.onApplied(t.slot, results[t.position:][:t.count]) {
			f.release(fr)
		}
	})
}

// release removes a frame from the counts of frames, bytes and commands in flight, once all of its
// commands have an outcome. It then sends further frames if they are due.
func (f *Forwarder) release(fr *sentFrame) {
	f.mu.Lock()
	delete(f.frames, fr.id)
	if fr.leaders == f.leaders {
		f.out--
		f.outBytes -= fr.bytes
		f.outCommands -= len(fr.items)
		f.outExpress -= fr.express
		f.queue.limiter.complete(fr.mark, fr.stored)
	} else {
		f.queue.limiter.abandon(fr.mark)
	}
	f.mu.Unlock()
	f.pump()
}
