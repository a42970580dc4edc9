package propose

import (
	"slices"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/trace"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

// ReceiverConfig holds what a [Receiver] needs from its node.
type ReceiverConfig struct {
	Tracer trace.Tracer // nil disables tracing

	Respond  func(id uint64, typ peer.FrameType, payload []byte) // writes a frame to the follower
	Received func(commands int)                                  // is called for each frame
	Accept   func(...*Item)                                      // submits items to the leader's admission control
	Complete func(*fsm.Outcome)                                  // loads the message payloads that a command's outcome refers to; it may block
}

// Receiver is the leader's end of one follower's [Forwarder].
type Receiver struct {
	cfg  ReceiverConfig
	open atomic.Int64 // the number of frames of forwarded commands that have no response yet

	overflows []uint64 // the latest calls that found the leader's queue full; guarded by the batcher's lock
}

// noteOverflow records that the leader's queue had no room for a command of a forwarded call, so that the
// call's later frames are refused too. r is nil for a call of the leader itself.
func (r *Receiver) noteOverflow(call uint64) {
	if r != nil && !r.overflowed(call) {
		r.overflows = append(r.overflows[max(len(r.overflows)-maxForwards, 0):], call)
	}
}

func (r *Receiver) overflowed(call uint64) bool {
	return r != nil && slices.Contains(r.overflows, call)
}

// NewReceiver returns the receiver for one incoming link.
func NewReceiver(cfg ReceiverConfig) *Receiver { return &Receiver{cfg: cfg} }

// Idle reports whether the leader has responded to every frame of commands that the follower has
// forwarded.
func (r *Receiver) Idle() bool { return r.open.Load() == 0 }

// forwarded collects the outcomes of the commands that a follower forwarded in one frame. It implements
// [sink].
type forwarded struct {
	from  *Receiver
	id    uint64
	frame []byte // the frame's buffer; the commands' payloads point into it until every command has its outcome
	mu    sync.Mutex
	left  int
	*frameBuffers
}

// frameBuffers holds the decoded commands of a frame and their outcomes. They take several times as much
// memory as the frame, so the buffers are pooled and reused once every command has its outcome.
type frameBuffers struct {
	batch fsm.Batch
	outs  []fsm.Outcome
}

var spareBuffers = sync.Pool{New: func() any { return new(frameBuffers) }}

// Handle accepts the commands of a frame, and responds once every command has its outcome. It returns an
// error if the frame is malformed.
func (r *Receiver) Handle(f peer.Frame) error {
	var ts Traces
	var err error
	frame := f.Payload
	if f.Type == peer.FrameTracedPropose {
		if ts, f.Payload, err = decodeTraces(f.Payload); err != nil {
			return err
		}
	}
	buffers := spareBuffers.Get().(*frameBuffers)
	runs, err := decodeProposal(&buffers.batch, f.Payload)
	if err != nil {
		return err
	}
	cmds := buffers.batch.Commands
	buffers.outs = slices.Grow(buffers.outs[:0], len(cmds))[:len(cmds)]
	fw := &forwarded{from: r, id: f.ID, frame: frame, left: len(cmds), frameBuffers: buffers}
	all, items := make([]Item, len(cmds)), make([]*Item, len(cmds))
	slot, commands := 0, 0
	for _, run := range runs {
		var call CallID
		if run.call != 0 {
			call = CallID{r, run.call}
		}
		for range run.commands {
			i := &all[slot]
			i.cmd, i.to, i.slot, i.call = &cmds[slot], fw, slot, call
			items[slot] = i
			i.resume(r.cfg.Tracer, ts)
			slot++
			commands += i.cmd.Len()
		}
	}
	r.open.Add(1)
	r.cfg.Received(commands)
	r.cfg.Accept(items...)
	return nil
}

func (fw *forwarded) settle(slot int, r fsm.Result, err error) {
	fw.mu.Lock()
	fw.outs[slot] = fsm.Outcome{Result: r, Err: err}
	fw.left--
	done := fw.left == 0
	fw.mu.Unlock()
	switch {
	case !done:
	case slices.ContainsFunc(fw.outs, func(o fsm.Outcome) bool { return !o.Result.Loaded() }):
		go func() { // Load payloads in a new goroutine, because the goroutine that delivers outcomes must not wait for the disk.
			for i := range fw.outs {
				fw.from.cfg.Complete(&fw.outs[i])
			}
			fw.respond()
		}()
	default:
		fw.respond()
	}
}

func (fw *forwarded) respond() {
	peer.Recycle(fw.frame)
	splitResults(fw.outs, func(first int, part []fsm.Outcome, bytes int) {
		fw.from.cfg.Respond(fw.id, peer.FrameResults, appendResults(make([]byte, 0, bytes), first, part))
	})
	clear(fw.batch.Commands)
	clear(fw.outs)
	spareBuffers.Put(fw.frameBuffers)
	fw.from.open.Add(-1)
}
