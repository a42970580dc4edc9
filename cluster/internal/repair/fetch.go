package repair

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// This file implements the client and the server side of a request for payloads.

// A response contains one of these status bytes for each requested payload.
const (
	copyFollows = 0 // the payload follows
	copyBad     = 1 // the member has the message, but its payload is damaged or missing
	copyGone    = 2 // the member has applied at least as much of the log as the requester, and the message no longer exists
	copyUnknown = 3 // the member's log is behind the requester's, so it may not have applied the message yet
	copyFailed  = 4 // the member has met an I/O error
	// copyGuessed means that the bytes that follow have the right checksum but may be another message's (see
	// [backlog.Reread]).
	copyGuessed = 5
)

const (
	fetchTimeout     = 10 * time.Second
	slowestFetchRate = 128 << 10 // in bytes per second; the timeout is extended by the transfer time at this rate
)

func appendFetch(dst []byte, applied uint64, want []fsm.Stored) []byte {
	dst = binary.AppendUvarint(dst, applied)
	for i := range want {
		s := &want[i]
		for _, n := range [...]uint64{s.ID.Queue, s.ID.Message, uint64(s.Bytes), uint64(s.Sum)} {
			dst = binary.AppendUvarint(dst, n)
		}
	}
	return dst
}

// decodeFetch decodes a request for payloads. It rejects a request whose response would not fit into a
// frame.
func decodeFetch(data []byte) (applied uint64, want []fsm.Stored, err error) {
	next := func(limit uint64) uint64 {
		v, n := binary.Uvarint(data)
		if n <= 0 || v > limit {
			data, err = nil, peer.ErrBadFrame
			return 0
		}
		data = data[n:]
		return v
	}
	applied = next(math.MaxUint64)
	for len(data) > 0 && len(want) <= backlog.BatchPayloads {
		s := fsm.Stored{ID: fsm.MessageID{Queue: next(math.MaxUint64), Message: next(math.MaxUint64)}}
		s.Bytes, s.Sum = uint32(next(fsm.MaxTextBytes)), uint32(next(math.MaxUint32))
		want = append(want, s)
	}
	if batchOf(want, backlog.BatchBytes) < len(want) {
		err = peer.ErrBadFrame
	}
	return applied, want, err
}

// batchOf returns how many of the payloads go into one request. The last one may exceed the size.
func batchOf(want []fsm.Stored, size int) (n int) {
	for bytes := 0; n < min(len(want), backlog.BatchPayloads) && bytes < size; n++ {
		bytes += int(want[n].Bytes)
	}
	return n
}

func storedBytes(all []fsm.Stored) (bytes int) {
	for i := range all {
		bytes += int(all[i].Bytes)
	}
	return bytes
}

// Serve handles a member's request for payloads in the background, and passes the response to the
// callback. Followers serve such requests too, from their own state. Serve returns an error if the request
// is malformed.
func (r *Repairer) Serve(request []byte, respond func([]byte)) error {
	applied, want, err := decodeFetch(request)
	if err == nil {
		r.cfg.Tasks.Go(func() { respond(encodeCopies(r.copies(applied, want))) })
	}
	return err
}

// copies looks up the payloads that a peer has requested. If this node's copy of a payload is damaged or
// missing, it also schedules a repair of that copy.
func (r *Repairer) copies(applied uint64, want []fsm.Stored) []copyResponse {
	responses, places := r.held(applied, want)
	var from fsm.PlaceReader
	var unread []fsm.Stored
	var at []int
	for i, p := range places {
		if p == nil {
			continue
		}
		b, err := from.Check(p)
		if responses[i].bytes = slices.Clone(b); err == nil {
			continue
		}
		if place, ok := p.In.(fsm.RepairablePlace); ok {
			place.ReadFailed()
		}
		if responses[i].code = copyFailed; errors.Is(err, fsm.ErrBadCopy) {
			responses[i].code = copyBad
		}
		unread, at = append(unread, fsm.Stored{ID: want[i].ID, Placed: *p}), append(at, i)
	}
	if len(unread) > 0 {
		for j, spare := range r.spares(unread) {
			if spare.code != copyBad {
				responses[at[j]] = spare
			}
		}
	}
	return responses
}

func encodeCopies(responses []copyResponse) []byte {
	size := len(responses)
	for _, a := range responses {
		size += len(a.bytes)
	}
	out := make([]byte, 0, size)
	for _, a := range responses {
		out = append(append(out, a.code), a.bytes...)
	}
	return out
}

// copyResponse is one member's response for one payload.
type copyResponse struct {
	code  byte
	bytes []byte
}

// decodeCopies decodes a response and verifies each payload, so that one damaged in transit is
// never stored or delivered.
func decodeCopies(data []byte, want []fsm.Stored) ([]copyResponse, error) {
	responses := make([]copyResponse, len(want))
	for i := range want {
		if len(data) == 0 || data[0] > copyGuessed {
			return nil, peer.ErrBadFrame
		}
		if responses[i].code, data = data[0], data[1:]; responses[i].code != copyFollows && responses[i].code != copyGuessed {
			continue
		}
		n := min(len(data), int(want[i].Bytes))
		if responses[i].bytes, data = data[:n], data[n:]; !want[i].Matches(responses[i].bytes) {
			return nil, peer.ErrBadFrame
		}
	}
	if len(data) > 0 {
		return nil, peer.ErrBadFrame
	}
	return responses, nil
}

// fetcher asks the other members for payloads. It implements [backlog.Peers]. It opens its own connections
// (links) to them, so that large responses never delay pings or forwarded commands.
type fetcher struct {
	raft    *raftview.View
	mesh    *mesh.Mesh
	applied func() uint64
	spares  func([]fsm.Stored) []copyResponse // looks for other copies of the payloads on this node, mainly in its Raft log; see [Repairer.spares]

	sources sources

	mu    sync.Mutex
	links map[member.ID]*peer.Link // nil once closed
}

// Reachable implements backlog.Peers.
func (f *fetcher) Reachable() string {
	return fmt.Sprint(slices.DeleteFunc(f.raft.Peers(), func(id member.ID) bool { return !f.mesh.Alive(id) }))
}

// Fetch implements backlog.Peers.
func (f *fetcher) Fetch(ctx context.Context, want []fsm.Stored) []backlog.Copy {
	copies := make([]backlog.Copy, 0, len(want))
	for len(want) > 0 {
		order, bytes := f.sources.plan(f.candidates(), time.Now())
		n := batchOf(want, bytes)
		copies = append(copies, f.fetchBatch(ctx, order, want[:n])...)
		want = want[n:]
	}
	return copies
}

// fetchBatch asks one member after another for the payloads that are still missing, and then looks in this
// node's Raft log. If every member reports that it has no good copy of a payload, fetchBatch returns a
// guess if one was offered, and otherwise declares the payload lost. A guess consists of bytes that have
// the right length and checksum but are not known to belong to the message.
func (f *fetcher) fetchBatch(ctx context.Context, order []member.ID, want []fsm.Stored) []backlog.Copy {
	copies, open := make([]backlog.Copy, len(want)), make([]int, len(want))
	guesses, gone := make(map[int][]byte), make(map[int]bool)
	leader := f.raft.LeaderID()
	// Declare a payload lost only if this node's Raft configuration includes the current leader. The
	// configuration may come from an old snapshot, and list members that have all been replaced since. One
	// without the leader is certainly outdated, so the responses of its members prove nothing.
	knowsMembers := slices.Contains(f.raft.Members(), leader)
	for i := range want {
		open[i] = i
		if knowsMembers {
			copies[i].Outcome = backlog.Lost
		}
	}
	consult := func(id member.ID, source func([]fsm.Stored) ([]copyResponse, error)) {
		if len(open) == 0 {
			return
		}
		ask := make([]fsm.Stored, len(open))
		for j, i := range open {
			ask[j] = want[i]
		}
		responses, err := source(ask)
		for j, i := range open {
			switch c := &copies[i]; {
			case err == nil && responses[j].code == copyFollows:
				*c = backlog.Copy{Outcome: backlog.Found, Bytes: responses[j].bytes}
			case err == nil && responses[j].code == copyGuessed:
				guesses[i] = responses[j].bytes
			case err == nil && responses[j].code == copyGone:
				c.Outcome, gone[i] = backlog.Pending, true
			case err == nil && responses[j].code == copyBad, c.Outcome == backlog.Pending:
			case err == nil && responses[j].code == copyUnknown, err == errUnreachable && id != leader:
				c.Outcome = backlog.Unavailable
			default:
				// Fetch the payload again later. Do so even if the leader is unreachable, because this node may be
				// the one that is cut off.
				c.Outcome = backlog.Pending
			}
		}
		open = slices.DeleteFunc(open, func(i int) bool { return copies[i].Outcome == backlog.Found })
	}
	for _, id := range order {
		consult(id, func(ask []fsm.Stored) ([]copyResponse, error) {
			begun := time.Now()
			responses, err := f.ask(ctx, id, ask)
			f.sources.record(id, responses, time.Since(begun))
			return responses, err
		})
	}
	// If a member has reported that a message no longer exists, do not restore its payload from this node's
	// log. This node may have freed the payload on purpose, because its disk was full.
	open = slices.DeleteFunc(open, func(i int) bool { return gone[i] })
	consult(f.raft.Self(), func(ask []fsm.Stored) ([]copyResponse, error) { return f.spares(ask), nil })
	for i, guess := range guesses {
		if copies[i].Outcome == backlog.Lost {
			copies[i] = backlog.Copy{Outcome: backlog.Found, Bytes: guess}
		}
	}
	return copies
}

// candidates returns all other members.
func (f *fetcher) candidates() (all []candidate) {
	for _, id := range f.raft.Peers() {
		v, known := f.mesh.View(id)
		losesResponses := slices.Contains(v.Health.Lossy, f.raft.Self())
		all = append(all, candidate{id: id, fit: known && reportsAllPayloads(v) && !losesResponses, leads: id == f.raft.LeaderID()})
	}
	return all
}

func reportsAllPayloads(v mesh.View) bool { return !v.Lags() && !v.PartialPayloads }

// Supplies reports whether a member has the payloads that this node lacks. Its own report is not enough, because a
// node notices a missing file only when it reads it. So it must also have sent all that this node last asked it for.
func (r *Repairer) Supplies(id member.ID, v mesh.View) bool {
	return reportsAllPayloads(v) && r.fetcher.sources.sentAll(id)
}

var errUnreachable = errors.New("the member is unreachable")

// ask sends one request to a member and waits for its response.
func (f *fetcher) ask(ctx context.Context, id member.ID, want []fsm.Stored) ([]copyResponse, error) {
	status := f.mesh.Link(id)
	if status == nil {
		return nil, errUnreachable
	}
	l, err := f.link(id)
	if err != nil {
		return nil, err
	}
	type response struct {
		frame peer.Frame
		err   error
	}
	done := make(chan response, 2) // The callback can run twice, because a response can race with the closing of the link.
	request := l.Request(peer.FrameFetch, appendFetch(nil, f.applied(), want), func(frame peer.Frame, err error) bool {
		done <- response{frame, err}
		return true
	})
	// The member reads all payloads before it responds. A response may take any time while its bytes keep arriving.
	maxSilence := fetchTimeout + time.Duration(storedBytes(want)/slowestFetchRate)*time.Second
	for wait := maxSilence; wait > 0; wait = maxSilence - l.Silence() {
		select {
		case r := <-done:
			if r.err != nil {
				return nil, r.err
			}
			return decodeCopies(r.frame.Payload, want)
		case <-ctx.Done():
			l.Abandon(request)
			return nil, ctx.Err()
		case <-status.Done():
			l.Close()
			return nil, peer.ErrBroken
		case <-time.After(wait):
		}
	}
	l.Close()
	return nil, peer.ErrBroken
}

// link returns the fetcher's link to a member. It dials the member if no link is open.
func (f *fetcher) link(id member.ID) (*peer.Link, error) {
	f.mu.Lock()
	l := f.links[id]
	f.mu.Unlock()
	if l != nil && l.Alive() {
		return l, nil
	}
	l, err := f.mesh.DialExtra(id)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch other := f.links[id]; {
	case f.links == nil:
		l.Close()
		return nil, lifecycle.ErrClosing
	case other != nil && other.Alive():
		l.Close()
		return other, nil
	}
	f.links[id] = l
	return l, nil
}

func (f *fetcher) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range f.links {
		l.Close()
	}
	f.links = nil
}

// held looks up payloads in the state machine, and returns a response for each. If a payload is on disk,
// held also returns its location, and the caller must read the bytes into the response. The first argument
// is the index of the last entry that the requester has applied.
func (r *Repairer) held(applied uint64, want []fsm.Stored) ([]copyResponse, []*fsm.Placed) {
	responses, places := make([]copyResponse, len(want)), make([]*fsm.Placed, len(want))
	payloads, index := r.cfg.Replica.FindPayloads(want)
	for i, p := range payloads {
		switch {
		case p.Found:
			responses[i], places[i] = copyResponse{copyFollows, []byte(p.Text)}, p.Placed
		case index < applied:
			responses[i].code = copyUnknown
		default:
			responses[i].code = copyGone
		}
	}
	return responses, places
}
