package host

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// catchUpTime is how long a node may take to apply what the leader has, before the host reads the leader's
	// documents instead of the node's.
	catchUpTime  = 50 * time.Millisecond
	catchUpPoll  = 2 * time.Millisecond
	refreshRetry = 100 * time.Millisecond
	// maxWaiting limits the deliveries that wait for a refresh. The others use the channels as they are loaded.
	maxWaiting = 4096
)

// emptyQuery costs nothing, and its answer has the applied index.
var emptyQuery = fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument}

// documents holds what the channels are loaded from.
type documents struct {
	histories, channels, connectors []fsm.DocumentInfo

	index uint64 // the leader's applied index, if the documents are the leader's
}

// readDocuments reads the documents of each kind.
//
// Each channel has a history: a list of the stores that may hold its deduplication keys. The histories are read
// before the channels' configurations. If a history were newer than its configuration, [recorder.update] could
// mistake the outdated configuration for a switch back to the old store.
func readDocuments(read func(fsm.DocumentKind) []fsm.DocumentInfo) documents {
	return documents{histories: read(fsm.KeyStoresDocument), channels: read(fsm.ChannelDocument), connectors: read(fsm.ConnectorDocument)}
}

func (d documents) sameConfigurations(o documents) bool {
	same := func(a, b fsm.DocumentInfo) bool { return a.Version == b.Version }
	return slices.EqualFunc(d.channels, o.channels, same) && slices.EqualFunc(d.connectors, o.connectors, same)
}

// refresher holds the state of the refreshes, which bring the loaded channels up to date with the leader. One
// refresh runs at a time, and serves all who asked before it began. That bounds the reads which
// unauthenticated senders can cause.
type refresher struct {
	asked    chan struct{}
	next     atomic.Pointer[chan struct{}] // closed when the next refresh to begin has ended
	first    chan struct{}                 // closed when the refresh at the node's start has ended
	waiting  atomic.Int64
	cutOff   atomic.Bool               // an earlier refresh reached the leader, but the latest did not
	borrowed atomic.Pointer[documents] // the leader's documents, which stand in for the node's own until it has caught up
}

func newRefresher() *refresher {
	r := &refresher{asked: make(chan struct{}, 1), first: make(chan struct{})}
	r.next.Store(&r.first)
	return r
}

// newest returns the node's own documents, or the leader's if those are newer.
func (h *Host) newest() documents {
	borrowed := h.refresher.borrowed.Load()
	if borrowed != nil && !h.hasApplied(borrowed.index) {
		return *borrowed
	}
	h.refresher.borrowed.CompareAndSwap(borrowed, nil)
	return readDocuments(func(kind fsm.DocumentKind) []fsm.DocumentInfo {
		own, _ := h.config.Node.Documents(kind)
		return own
	})
}

func (h *Host) hasApplied(index uint64) bool {
	return h.config.Node.AppliedIndex() >= index
}

// refresh waits until the loaded channels include every change that was acknowledged before the call. Without
// a leader, it gives up within findTimeout.
func (h *Host) refresh(ctx context.Context) {
	ended := *h.refresher.next.Load()
	select {
	case h.refresher.asked <- struct{}{}:
	default:
	}
	h.awaitRefresh(ctx, ended)
}

func (h *Host) awaitRefresh(ctx context.Context, ended <-chan struct{}) {
	select {
	case <-ended:
		return
	default:
	}
	defer h.refresher.waiting.Add(-1)
	if h.refresher.waiting.Add(1) > maxWaiting {
		return
	}
	select {
	case <-ended:
	case <-time.After(findTimeout):
	case <-ctx.Done():
	case <-h.stop:
	}
}

// runRefreshes refreshes the channels at once, and then whenever it is asked to or has missed the leader, until
// ctx ends.
func (h *Host) runRefreshes(ctx context.Context) {
	for everReached := false; ; {
		ended := *h.refresher.next.Swap(new(make(chan struct{})))
		reached := h.refreshOnce(ctx)
		everReached = everReached || reached
		h.refresher.cutOff.Store(everReached && !reached)
		close(ended)
		var again <-chan time.Time
		if !reached {
			again = time.After(refreshRetry)
		}
		select {
		case <-again:
		case <-h.refresher.asked:
		case <-ctx.Done():
			return
		}
	}
}

func (h *Host) refreshOnce(ctx context.Context) (reachedLeader bool) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	leader, err := h.config.Node.Read(ctx, emptyQuery)
	if err == nil && !h.catchesUp(ctx, leader.AppliedIndex) {
		h.borrow(ctx)
	}
	for t := h.table.Load(); !t.source.sameConfigurations(h.newest()); t = h.table.Load() {
		h.requestReload()
		select {
		case <-t.replaced:
		case <-ctx.Done():
			return err == nil
		}
	}
	return err == nil
}

// catchesUp reports whether the node applies the log up to an index within catchUpTime.
func (h *Host) catchesUp(ctx context.Context, index uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	for !h.hasApplied(index) {
		if !sleep.For(ctx, catchUpPoll) {
			return false
		}
	}
	return true
}

// borrow reads the leader's documents, because a node may need minutes to replay its log or install a snapshot.
func (h *Host) borrow(ctx context.Context) {
	var last fsm.QueryResult
	var err error
	borrowed := readDocuments(func(kind fsm.DocumentKind) []fsm.DocumentInfo {
		if err != nil {
			return nil
		}
		last, err = h.config.Node.Read(ctx, fsm.Query{Kind: fsm.QueryDocuments, Document: kind, Limit: fsm.MaxDocuments})
		return last.Documents
	})
	if err == nil {
		borrowed.index = last.AppliedIndex
		h.refresher.borrowed.Store(&borrowed)
	}
}
