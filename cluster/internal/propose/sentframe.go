package propose

import (
	"sync"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/fsm"
)

// sentFrame holds the commands that a follower has forwarded to the leader in one request (a frame). Each
// command gets its result once, either from the leader's response or from the follower's own state
// machine, whichever has the result first.
//
// onResponse and onApplied return true only from the call that gives the last command its result.
type sentFrame struct {
	batch          // An item is set to nil once it has its result.
	id      uint64 // guarded by the forwarder's lock
	leaders int    // the forwarder's count of leader changes when the frame was sent; shows whether the leader has changed since
	payload []byte

	mu     sync.Mutex
	left   int
	stored int // the bytes that count toward the limit, of the commands that the leader has not refused
}

func (f *sentFrame) complete() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.left == 0
}

func (f *sentFrame) onApplied(slot int, results []fsm.Result) (last bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.left == 0 || slot+len(results) > len(f.items) {
		return false
	}
	for n := range results {
		f.settle(slot+n, results[n], nil)
	}
	return f.recycleIfComplete()
}

func (f *sentFrame) onResponse(response peer.Frame, err error) (last bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.left == 0 {
		return false
	}
	if err == nil {
		err = f.settleFrom(response)
	}
	if err == nil {
		return f.recycleIfComplete()
	}
	outcome := Unknown("the connection to the leader broke")
	if err == peer.ErrNotSent {
		outcome = fsm.ErrNoLeader
	}
	for slot := range f.items {
		f.settle(slot, fsm.Result{}, outcome)
	}
	return true
}

func (f *sentFrame) settleFrom(response peer.Frame) error {
	if response.Type != peer.FrameResults {
		return peer.ErrBadFrame
	}
	first, outs, err := decodeResults(response.Payload)
	if err != nil || first+len(outs) > len(f.items) {
		return peer.ErrBadFrame
	}
	for n := range outs {
		f.settle(first+n, outs[n].Result, outs[n].Err)
	}
	return nil
}

func (f *sentFrame) settle(slot int, r fsm.Result, err error) {
	if i := f.items[slot]; i != nil {
		f.items[slot] = nil
		f.left--
		if err == nil {
			f.stored += i.mark.bytes
		}
		i.settle(r, err)
	}
}

// recycleIfComplete releases the frame's buffer for reuse if all commands have their results, and reports
// whether they do. Call it only after a result has arrived, because only a result proves that the link has
// finished sending the buffer.
func (f *sentFrame) recycleIfComplete() bool {
	if f.left == 0 {
		peer.Recycle(f.payload)
	}
	return f.left == 0
}
