package peer

import (
	"bufio"
	"encoding/binary"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// An append stream is a Raft connection that carries only a leader's AppendEntries requests and their
// responses. Entries are written directly from Raft's memory and read directly into it. Numbers are
// unsigned varints, and a string is its length followed by its bytes.
//
//	stream:   appendStreamMark, request...
//	request:  1 for a commit notice or 0, protocol version, id, address, term, previous index,
//	          previous term, commit index, number of entries, entry...
//	entry:    term, type, time appended in Unix nanoseconds or 0, extensions, data
//	response: number of requests answered, success, term, nanoseconds since the last one arrived
//
// A commit notice is a request without entries whose commit index is ahead of the leader's own. It lets
// the follower apply an entry one round trip earlier (see notices.go). A commit notice gets a response
// only if it is rejected. A response's number of requests never includes commit notices.

// appendStreamMark is the first byte of an append stream. The Raft library starts its own connections with
// a request type, and no request type has this value.
const appendStreamMark = 0x80

const (
	appendBufferBytes   = 64 << 10
	responseBufferBytes = 512
	maxStreamEntries    = 1024 // the maximum number of entries in one request
)

// newStreamWriter begins an append stream. The mark is buffered, and is sent with the first request.
func newStreamWriter(conn io.Writer) *bufio.Writer {
	w := bufio.NewWriterSize(conn, appendBufferBytes)
	_ = w.WriteByte(appendStreamMark)
	return w
}

// writeAppend encodes an AppendEntries request, and marks it as a commit notice if notice is true. Any
// error is reported by w.Flush.
func writeAppend(w *bufio.Writer, a *raft.AppendEntriesRequest, notice bool) {
	writeNumbers(w, bit(notice), uint64(a.ProtocolVersion))
	writeString(w, a.ID)
	writeString(w, a.Addr)
	writeNumbers(w, a.Term, a.PrevLogEntry, a.PrevLogTerm, a.LeaderCommitIndex, uint64(len(a.Entries)))
	for _, e := range a.Entries {
		var appended int64
		if !e.AppendedAt.IsZero() {
			appended = e.AppendedAt.UnixNano()
		}
		writeNumbers(w, e.Term, uint64(e.Type), uint64(appended))
		writeString(w, e.Extensions)
		writeString(w, e.Data)
	}
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

func writeNumbers(w *bufio.Writer, numbers ...uint64) {
	b := w.AvailableBuffer()
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	_, _ = w.Write(b)
}

func writeString(w *bufio.Writer, b []byte) {
	writeNumbers(w, uint64(len(b)))
	_, _ = w.Write(b)
}

// streamReader decodes the values in an append stream. After the first error, its methods return zero
// values.
type streamReader struct {
	r   *bufio.Reader
	err error
}

func newStreamReader(r io.Reader, size int) *streamReader {
	return &streamReader{r: bufio.NewReaderSize(r, size)}
}

func (s *streamReader) number() (n uint64) {
	if s.err == nil {
		n, s.err = binary.ReadUvarint(s.r)
	}
	if s.err != nil {
		return 0
	}
	return n
}

func (s *streamReader) upTo(limit uint64) uint64 {
	n := s.number()
	if n > limit {
		s.err = ErrBadFrame
		return 0
	}
	return n
}

func (s *streamReader) string(limit uint64) (b []byte) {
	if n := s.upTo(limit); s.err == nil {
		b, s.err = readBytes(s.r, nil, int(n))
	}
	return b
}

func (s *streamReader) request() (a *raft.AppendEntriesRequest, notice bool, err error) {
	a, notice = new(raft.AppendEntriesRequest), s.upTo(1) == 1
	a.ProtocolVersion = raft.ProtocolVersion(s.upTo(uint64(raft.ProtocolVersionMax)))
	a.ID, a.Addr = s.string(maxNameLen), s.string(maxNameLen)
	a.Term, a.PrevLogEntry, a.PrevLogTerm, a.LeaderCommitIndex = s.number(), s.number(), s.number(), s.number()
	for i := range s.upTo(maxStreamEntries) {
		e := &raft.Log{Index: a.PrevLogEntry + 1 + i, Term: s.number(), Type: raft.LogType(s.upTo(uint64(raft.LogConfiguration)))}
		if appended := s.number(); appended != 0 {
			e.AppendedAt = time.Unix(0, int64(appended))
		}
		e.Extensions = s.string(MaxAppendBytes)
		if e.Data = s.string(maxFrameBytes); s.err != nil {
			break
		}
		a.Entries = append(a.Entries, e)
	}
	return a, notice, s.err
}

// appendResponse is a follower's response to one or more requests, starting with the oldest request that
// has no response yet.
type appendResponse struct {
	requests uint64
	success  bool
	term     uint64
	held     time.Duration // how long the follower took to respond to the last of these requests
}

func (r appendResponse) write(w *bufio.Writer) error {
	writeNumbers(w, r.requests, bit(r.success), r.term, uint64(r.held))
	return w.Flush()
}

func (s *streamReader) response() (appendResponse, error) {
	r := appendResponse{requests: s.number(), success: s.upTo(1) == 1, term: s.number(), held: time.Duration(s.number())}
	return r, s.err
}

// lastOf returns the index and term up to which a follower's log matches the leader's after it has
// accepted the request.
func lastOf(a *raft.AppendEntriesRequest) (index, term uint64) {
	if n := len(a.Entries); n > 0 {
		return a.Entries[n-1].Index, a.Entries[n-1].Term
	}
	return a.PrevLogEntry, a.PrevLogTerm
}

// following returns a request without entries that continues a.
func following(a *raft.AppendEntriesRequest) raft.AppendEntriesRequest {
	next := *a
	next.PrevLogEntry, next.PrevLogTerm = lastOf(a)
	next.Entries = nil
	return next
}

func dataBytes(entries []*raft.Log) (n int) {
	for _, e := range entries {
		n += len(e.Data)
	}
	return n
}
