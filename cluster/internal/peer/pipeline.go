package peer

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// pipeline is the leader's end of an append stream, which is a connection that carries only AppendEntries
// requests and their responses. It sends requests without waiting for the responses to earlier requests.
// Only TCP's flow control limits how far it gets ahead.
//
// It replaces the Raft library's pipeline, which can block forever after a rejection, because Raft then
// stops reading the responses. This pipeline closes its connection at the first rejection, error or
// timeout, and every later call fails. Raft then sends single requests until it has found the follower's
// position in the log, and opens a new pipeline.
type pipeline struct {
	t        *Transport
	follower raft.ServerID
	conn     net.Conn
	w        *bufio.Writer
	answered chan raft.AppendFuture
	closed   chan struct{}
	close    sync.Once
	rejected bool // whether the follower rejected a request; guarded by t.notices.mu

	// turn is a lock on w and tail. It is a channel, because its holder may wait for the network or the disk.
	turn chan struct{}
	// tail is a request without entries that continues the last one sent, and has the same commit index.
	tail raft.AppendEntriesRequest
	// announce asks [pipeline.runAnnouncements] to send the commit index.
	announce chan struct{}

	mu      sync.Mutex
	pending []*sentAppend // requests without a response, oldest first
}

// sentAppend is a request on a pipeline. Raft sees it only after the response has arrived.
type sentAppend struct {
	request  raft.AppendEntriesRequest
	response raft.AppendEntriesResponse
	start    time.Time
	timeout  time.Duration // the timeout for the response; it starts once all earlier requests have their responses
}

func (s *sentAppend) Error() error                          { return nil }
func (s *sentAppend) Start() time.Time                      { return s.start }
func (s *sentAppend) Request() *raft.AppendEntriesRequest   { return &s.request }
func (s *sentAppend) Response() *raft.AppendEntriesResponse { return &s.response }

var errDeposed = errors.New("this node no longer replicates to the member")

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	if !t.config.AcceptsPipeline(member.ID(id)) {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	conn, err := t.stream.Dial(to, t.config.Timeout)
	if err != nil {
		return nil, err
	}
	return t.newPipeline(id, conn), nil
}

func (t *Transport) newPipeline(follower raft.ServerID, conn net.Conn) *pipeline {
	p := &pipeline{
		t: t, follower: follower, conn: conn, w: newStreamWriter(conn),
		answered: make(chan raft.AppendFuture, 1), closed: make(chan struct{}),
		turn: make(chan struct{}, 1), announce: make(chan struct{}, 1),
	}
	t.pipelines.Store(p, nil)
	go p.readResponses()
	go p.runAnnouncements()
	return p
}

func (p *pipeline) takeTurn() { p.turn <- struct{}{} }
func (p *pipeline) endTurn()  { <-p.turn }

// mayStillSend reports whether this node has neither left the term nor given up its leadership.
func (p *pipeline) mayStillSend(term uint64) bool {
	return !p.t.deposed(term) && !p.t.HasResigned(term)
}

// AppendEntries implements raft.AppendPipeline. It delivers the response only through [pipeline.Consumer].
//
// Raft calls this method whenever the leader appends an entry, and every 50 to 100 ms while the leader is
// idle. Each call carries only a few entries, so a follower that is behind would hardly catch up. The
// pipeline therefore keeps sending until the end of the log. On return, a.Entries holds the last entries
// that were sent, because Raft computes the follower's next index from them.
func (p *pipeline) AppendEntries(a *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.takeTurn()
	defer p.endTurn()
	if !p.mayStillSend(a.Term) {
		return nil, errDeposed
	}
	var end uint64
	if r := p.t.config.Raft.Load(); r != nil {
		end = r.LastIndex()
	}
	for rest := a.Entries; ; {
		n := fitting(rest)
		a.Entries, rest = rest[:n:n], rest[n:]
		if err := p.send(*a); err != nil {
			return nil, err
		}
		index, term := lastOf(a)
		if len(rest) == 0 {
			if index >= end {
				return nil, p.notify(a)
			}
			var err error
			if rest, err = p.t.read(p.follower, index+1, end, a.Term); err != nil {
				return nil, err
			}
		}
		a.PrevLogEntry, a.PrevLogTerm = index, term
	}
}

// read reads the entries for one request from the local log, starting at the index first. It fails if this
// node is no longer the leader after the read, because another leader may have replaced the entries.
func (t *Transport) read(follower raft.ServerID, first, last, term uint64) (entries []*raft.Log, err error) {
	for size := 0; first <= last && size < MaxAppendBytes && len(entries) < maxStreamEntries; first++ {
		e := new(raft.Log)
		if err := t.config.Log.GetLog(first, e); err != nil {
			return nil, err
		}
		entries = append(entries, e)
		size += len(e.Data)
	}
	if !t.replicates(follower, term) {
		return nil, errDeposed
	}
	return entries, nil
}

func (p *pipeline) send(a raft.AppendEntriesRequest) error {
	last, _ := lastOf(&a)
	a.LeaderCommitIndex = p.t.config.FsyncedUpTo(min(a.LeaderCommitIndex, last))
	p.tail = following(&a)
	s := &sentAppend{request: a, start: time.Now(), timeout: p.t.timeoutFor(dataBytes(a.Entries))}
	p.mu.Lock()
	if p.pending = append(p.pending, s); len(p.pending) == 1 {
		p.awaitOldest()
	}
	p.mu.Unlock()
	writeAppend(p.w, &a, false)
	return p.w.Flush() // If Flush blocks, the read deadline expires and readResponses closes the connection, which unblocks Flush.
}

// timeoutFor returns how long a follower may take to receive and store so many bytes of entries.
func (t *Transport) timeoutFor(bytes int) time.Duration {
	return t.config.Timeout + time.Duration(bytes)*time.Second/minBytesPerSecond
}

// awaitOldest sets the read deadline for the response to the oldest pending request, or clears the
// deadline if none is pending. The caller holds the lock.
func (p *pipeline) awaitOldest() {
	var deadline time.Time
	if len(p.pending) > 0 {
		deadline = time.Now().Add(p.pending[0].timeout)
	}
	_ = p.conn.SetReadDeadline(deadline) // This fails only on a closed connection, where reads fail anyway.
}

// readResponses passes the follower's responses to Raft. It does not pass on errors, because Raft would
// count them as contact with the follower.
func (p *pipeline) readResponses() {
	defer p.t.delays.forget(p)
	defer p.conn.Close()
	responded := time.Now()
	for r := newStreamReader(p.conn, responseBufferBytes); ; {
		response, err := r.response()
		if err != nil {
			return
		}
		if !response.success {
			p.retractNotices()
		}
		s := p.pop(response.requests)
		if s == nil {
			return
		}
		now := time.Now()
		arrived := now.Add(-response.held)
		p.t.delays.observe(p, arrived.Sub(s.start))
		p.t.measureLink(member.ID(p.follower), dataBytes(s.request.Entries), s.start, responded, arrived)
		responded = now
		s.response = raft.AppendEntriesResponse{Term: response.term, Success: response.success}
		select {
		case p.answered <- s:
		case <-p.closed:
			return
		}
		if !response.success {
			return
		}
	}
}

func (p *pipeline) retractNotices() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) > 0 {
		p.t.notices.retract(p, &p.pending[0].request)
	}
}

// pop removes the n oldest pending requests and returns the newest of them, or nil if fewer than n are
// pending. Raft computes the follower's position from the entries of the returned request. If that request
// has no entries, pop fills in the entries of the newest removed request that has any.
func (p *pipeline) pop(n uint64) *sentAppend {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n == 0 || n > uint64(len(p.pending)) {
		return nil
	}
	last := p.pending[n-1]
	for i := int(n) - 2; i >= 0 && len(last.request.Entries) == 0; i-- {
		last.request.Entries = p.pending[i].request.Entries
	}
	clear(p.pending[:n])
	p.pending = p.pending[n:]
	p.awaitOldest()
	return last
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answered }

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.close.Do(func() {
		p.t.pipelines.Delete(p)
		close(p.closed)
		p.endConsumer()
	})
	return p.conn.Close()
}

// endConsumer stops the Raft goroutine that reads responses from [pipeline.Consumer], by queueing an
// unsuccessful response. That goroutine has usually ended already. But after a disk failure, the Raft
// goroutine that sends the requests exits without stopping it, and Raft could then never shut down.
func (p *pipeline) endConsumer() {
	for {
		select {
		case p.answered <- new(sentAppend):
			return
		case <-p.answered:
		}
	}
}
