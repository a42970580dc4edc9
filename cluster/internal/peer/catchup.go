package peer

import (
	"bufio"
	"errors"
	"math"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Raft opens a pipeline only for a follower that has the whole log. Until then it sends eight entries for each round trip.
// This file sends the rest of the log within one of those calls. DESIGN.md gives the reasons, under "Catching up".

const (
	// farBehind is the number of missing entries from which a new connection saves more round trips than it costs.
	farBehind = 32
	// The requests under way may take 1/pendingPart of the follower's memory, which needs several times their size for them.
	pendingPart = 64
	// maxWindow is the most requests that are under way at once.
	maxWindow = 8
	// maxQueueing is how much longer than a round trip a response may take before the window shrinks.
	maxQueueing = 100 * time.Millisecond
)

var errRejected = errors.New("the follower has rejected the entries")

// catchUp is the leader's end of an append stream that ends once the follower has a given entry. It keeps no entry that it has sent.
type catchUp struct {
	t        *Transport
	follower raft.ServerID
	conn     net.Conn
	w        *bufio.Writer
	r        *streamReader

	next     raft.AppendEntriesRequest // has no entries, and continues the last request sent
	end      uint64                    // the index of the last entry to send
	pending  []sentPart                // the requests without a response, oldest first
	window   int                       // how many requests may be pending
	maxBytes int                       // see [Transport.maxPendingBytes]
}

// sentPart is what a [catchUp] remembers of a request.
type sentPart struct {
	last  *raft.Log // only the index and term of the last entry
	bytes int
	start time.Time
}

// sendRestOfLog continues a request that a follower has accepted, if the follower is still far behind. On return, a.Entries
// ends with the last entry that the follower has stored, because Raft computes the follower's position from it.
func (t *Transport) sendRestOfLog(id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	stored, _ := lastOf(a)
	end := t.inbox.lastIndex()
	if end < stored+farBehind || !t.config.AcceptsPipeline(member.ID(id)) {
		return nil
	}
	if !gainsOnRaft(a.Entries, t.maxPendingBytes(id)) {
		return nil
	}
	if t.streamUpTo(id, to, a, end) == nil {
		return nil
	}
	// Raft counts a response as contact, but the last one may be old by now. So get a new one.
	*resp = raft.AppendEntriesResponse{}
	return t.appendPart(id, to, following(a), resp)
}

// maxPendingBytes returns how many bytes under way keep a stream from sending more.
func (t *Transport) maxPendingBytes(follower raft.ServerID) int {
	if limit := t.config.MemoryLimit(member.ID(follower)); limit > 0 {
		return max(int(limit/pendingPart), MaxAppendBytes)
	}
	return math.MaxInt
}

// gainsOnRaft reports whether a stream sends more of such entries in a round trip than Raft's own requests, which
// have eight entries and go in parts of MaxAppendBytes.
func gainsOnRaft(entries []*raft.Log, maxPendingBytes int) bool {
	const raftEntries = 8
	areSmall := raftEntries*dataBytes(entries) < len(entries)*MaxAppendBytes
	return areSmall || maxPendingBytes > MaxAppendBytes
}

// streamUpTo sends the entries from the end of a up to the index end, for as long as it [gainsOnRaft]. It moves a.Entries
// on with each response.
func (t *Transport) streamUpTo(id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, end uint64) error {
	conn, err := t.stream.Dial(to, t.config.Timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := &catchUp{
		t: t, follower: id, conn: conn, w: newStreamWriter(conn), r: newStreamReader(conn, responseBufferBytes),
		next: following(a), end: end, window: 1, maxBytes: t.maxPendingBytes(id),
	}
	for c.next.PrevLogEntry < c.end || len(c.pending) > 0 {
		hasRoom := len(c.pending) < c.window && c.pendingBytes() < c.maxBytes
		if c.next.PrevLogEntry < c.end && hasRoom {
			if err := c.send(); err != nil {
				return err
			}
			continue
		}
		stored, err := c.awaitResponse()
		if err != nil {
			return err
		}
		a.Entries = []*raft.Log{stored}
	}
	return nil
}

// send sends the next request.
func (c *catchUp) send() (err error) {
	a := c.next
	a.Entries, err = c.t.read(c.follower, a.PrevLogEntry+1, c.end, a.Term)
	if err != nil {
		return err
	}
	c.next = following(&a)
	if !gainsOnRaft(a.Entries, c.maxBytes) {
		c.end = c.next.PrevLogEntry
	}
	last := &raft.Log{Index: c.next.PrevLogEntry, Term: c.next.PrevLogTerm}
	a.LeaderCommitIndex = c.t.config.FsyncedUpTo(min(a.LeaderCommitIndex, last.Index))
	c.pending = append(c.pending, sentPart{last: last, bytes: dataBytes(a.Entries), start: time.Now()})
	c.renewDeadline()
	writeAppend(c.w, &a, false)
	return c.w.Flush()
}

// awaitResponse reads the next response, and returns the last entry that it acknowledges.
func (c *catchUp) awaitResponse() (*raft.Log, error) {
	c.renewDeadline()
	response, err := c.r.response()
	switch {
	case err != nil:
		return nil, err
	case !response.success:
		return nil, errRejected
	case response.requests == 0 || response.requests > uint64(len(c.pending)):
		return nil, ErrBadFrame
	}
	answered := c.pending[response.requests-1]
	c.pending = c.pending[response.requests:]
	c.adjustWindow(time.Since(answered.start))
	return answered.last, nil
}

// adjustWindow widens the window only while requests do not queue up, because heartbeats may have to wait in the same queue.
func (c *catchUp) adjustWindow(responseTime time.Duration) {
	if queued := responseTime - c.t.config.RoundTrip(member.ID(c.follower)); queued > maxQueueing {
		c.window = max(c.window-1, 1)
	} else {
		c.window = min(c.window+1, maxWindow)
	}
}

func (c *catchUp) pendingBytes() (bytes int) {
	for _, p := range c.pending {
		bytes += p.bytes
	}
	return bytes
}

// renewDeadline gives the follower the time for all pending requests.
func (c *catchUp) renewDeadline() {
	_ = c.conn.SetDeadline(time.Now().Add(c.t.timeoutFor(c.pendingBytes()))) // This fails only on a closed connection, where reads and writes fail anyway.
}
