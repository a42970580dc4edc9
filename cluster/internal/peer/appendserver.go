package peer

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// maxMergedBytes limits the total size of the requests that a follower merges and stores with one fsync.
const maxMergedBytes = 2<<20 - 64<<10

// appendListener wraps the listener that the Raft library uses, so that this package can serve append
// streams itself. An append stream is a Raft connection that carries only a leader's AppendEntries
// requests and their responses.
type appendListener struct {
	*streamLayer
	inbox *inbox
}

// Accept implements net.Listener.
func (l appendListener) Accept() (net.Conn, error) {
	conn, err := l.streamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &unsortedConn{Conn: conn, inbox: l.inbox}, nil
}

// unsortedConn is an incoming Raft connection whose type is not known yet. Its first byte shows whether it
// is an append stream. Accept must not wait for that byte, so the check happens when the Raft library
// first calls Read. For an append stream, that call of Read serves the whole stream. To the library, the
// connection then appears to have ended without a request.
type unsortedConn struct {
	net.Conn
	inbox  *inbox
	sorted bool
}

// Read implements net.Conn.
func (c *unsortedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.sorted || n == 0 {
		return n, err
	}
	if c.sorted = true; b[0] != appendStreamMark {
		return n, err
	}
	c.inbox.serveAppends(c.Conn, io.MultiReader(bytes.NewReader(b[1:n]), c.Conn))
	return 0, io.EOF
}

// mergedAppend holds consecutive AppendEntries requests that Raft receives as a single request.
//
// Some of the requests may be commit notices. A commit notice has no entries, and its commit index is
// ahead of the leader's own. It lets this follower apply an entry one round trip sooner. The leader sends
// one if the entry will be on a quorum as soon as this follower has stored it (see notices.go).
type mergedAppend struct {
	*raft.AppendEntriesRequest
	requests uint64 // the number of merged requests, not counting commit notices
	bytes    int
	arrived  time.Time // when the last request arrived

	// notice is a commit notice that preceded the merged entries. Raft gets it separately and first, so that
	// the commit of the earlier entries does not wait for the fsync of the merged ones.
	notice *raft.AppendEntriesRequest
}

// extend merges the next request into m, and reports whether it did. It merges only a request that
// directly follows m in the log and fits within the size limits.
func (m *mergedAppend) extend(next *mergedAppend) bool {
	index, term := lastOf(m.AppendEntriesRequest)
	if next.Term != m.Term || next.PrevLogEntry != index || next.PrevLogTerm != term ||
		m.bytes+next.bytes > maxMergedBytes || len(m.Entries)+len(next.Entries) > maxStreamEntries {
		return false
	}
	if m.requests == 0 && len(next.Entries) > 0 {
		notice := *m.AppendEntriesRequest
		m.notice = &notice
	}
	m.Entries = append(m.Entries, next.Entries...)
	m.LeaderCommitIndex = max(m.LeaderCommitIndex, next.LeaderCommitIndex)
	m.bytes += next.bytes
	if next.requests > 0 {
		m.requests += next.requests
		m.arrived = next.arrived
	}
	return true
}

// serveAppends serves a connection that carries only a leader's AppendEntries requests, until the
// connection ends. It keeps reading while Raft stores one request, and merges the requests that arrive
// meanwhile, so that a slow disk needs fewer fsyncs.
func (i *inbox) serveAppends(conn net.Conn, from io.Reader) {
	waiting, ended := make(chan *mergedAppend, 1), make(chan struct{})
	defer func() {
		close(waiting)
		// Wait until Raft has handled this connection's requests. Until then, [Transport.IsCalledBy] must report
		// the peer as connected.
		<-ended
	}()
	go func() {
		defer close(ended)
		defer conn.Close()
		i.deliverAppends(waiting, bufio.NewWriterSize(conn, 64))
	}()
	for r := newStreamReader(from, appendBufferBytes); ; {
		a, notice, err := r.request()
		if err != nil {
			return
		}
		next := &mergedAppend{AppendEntriesRequest: a, requests: bit(!notice), bytes: dataBytes(a.Entries), arrived: time.Now()}
		select {
		case earlier := <-waiting:
			if earlier.extend(next) {
				next = earlier
			} else {
				waiting <- earlier // The channel has space, because only this goroutine sends.
			}
		default:
		}
		select {
		case waiting <- next:
		case <-ended:
			return
		}
	}
}

// deliverAppends gives requests to Raft and writes Raft's responses. It delivers no request after the
// first one that Raft rejects.
func (i *inbox) deliverAppends(waiting <-chan *mergedAppend, w *bufio.Writer) {
	responses := make(chan raft.RPCResponse, 1)
	for m := range waiting {
		if m.notice != nil && i.deliver(m.notice, responses) == nil {
			return
		}
		a := i.deliver(m.AppendEntriesRequest, responses)
		if a == nil {
			return
		}
		if m.requests == 0 && a.Success {
			continue
		}
		if (appendResponse{m.requests, a.Success, a.Term, time.Since(m.arrived)}).write(w) != nil {
			return
		}
		if !a.Success {
			// Discard further requests until the leader closes the stream. If this node closed the stream first, the
			// leader's writes would fail, and the leader might never read the rejection.
			for range waiting {
			}
		}
	}
}

// deliver passes an AppendEntries request to Raft and waits for the response. It returns nil after an
// error or when the node stops.
func (i *inbox) deliver(a *raft.AppendEntriesRequest, responses chan raft.RPCResponse) *raft.AppendEntriesResponse {
	if !i.handOverAppend(a, responses) {
		return nil
	}
	select {
	case r := <-responses:
		if response, ok := r.Response.(*raft.AppendEntriesResponse); ok && r.Error == nil {
			return response
		}
	case <-i.config.Stop:
	}
	return nil
}
