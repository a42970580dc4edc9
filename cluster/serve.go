package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/waits"
	"github.com/spoolraft/spoolraft/fsm"
)

// server handles the requests that one peer sends over its link.
type server struct {
	*peer.Session
	n *Node

	waits map[uint64]*waits.Waiter // by request id; only the goroutine that reads the link uses it
	open  atomic.Int64             // requests that have no response yet
	knows atomic.Uint32            // the last log version of the peer's process, from its pings on this link
}

// serveLink handles a peer's requests in the background until its link ends.
func (n *Node) serveLink(session *peer.Session) {
	s := &server{Session: session, n: n, waits: make(map[uint64]*waits.Waiter)}
	n.servers.add(s)
	started := n.life.tasks.start(func() {
		defer n.servers.remove(s)
		s.Serve(s.handle, n.cfg.tuning.peerTimeout)
		for _, w := range s.waits {
			n.waits.End(w)
		}
	})
	if !started {
		session.Close()
	}
}

// serverSet holds the servers of all incoming links.
type serverSet struct{ all sync.Map }

func (set *serverSet) add(s *server)    { set.all.Store(s, nil) }
func (set *serverSet) remove(s *server) { set.all.Delete(s) }

// idle reports whether every request has had its response written.
func (set *serverSet) idle() bool {
	for key := range set.all.Range {
		if s := key.(*server); s.open.Load() > 0 || !s.Flushed() {
			return false
		}
	}
	return true
}

func (set *serverSet) close() {
	for key := range set.all.Range {
		key.(*server).Close()
	}
}

// handle responds to one request, now or later. An error ends the link. It blocks only on the
// state machine's lock and, if it proposes an entry, on Raft's main goroutine. If that
// goroutine stalls, pings are delayed too, and the follower closes the link as it would with
// any hung leader.
func (s *server) handle(f peer.Frame) error {
	switch f.Type {
	case peer.FramePropose, peer.FrameTracedPropose:
		return s.propose(f)
	case peer.FrameRead:
		return s.query(f)
	case peer.FrameWait:
		return s.wait(f)
	case peer.FrameForget:
		s.forget(f.ID)
		return nil
	case peer.FrameConfirm:
		s.Respond(f.ID, peer.FrameTerm, binary.BigEndian.AppendUint64(nil, s.n.raft.term()))
		return nil
	case peer.FramePing:
		return s.ping(f)
	case peer.FrameJoin:
		return s.join(f)
	case peer.FrameAdmin:
		return s.administer(f)
	case peer.FrameFetch:
		return s.fetch(f)
	default:
		return peer.ErrBadFrame
	}
}

// forwarded is the sink of a batch that a follower forwarded.
type forwarded struct {
	s     *server
	id    uint64
	frame []byte // holds the commands' payloads until all are settled
	mu    sync.Mutex
	left  int
	outs  []fsm.Outcome
}

func (s *server) propose(f peer.Frame) error {
	var ts traces
	var err error
	frame := f.Payload
	if f.Type == peer.FrameTracedPropose {
		if ts, f.Payload, err = decodeTraces(f.Payload); err != nil {
			return err
		}
	}
	runs, cmds, err := decodeProposal(f.Payload)
	if err != nil {
		return err
	}
	fw := &forwarded{s: s, id: f.ID, frame: frame, left: len(cmds), outs: make([]fsm.Outcome, len(cmds))}
	all, items := make([]item, len(cmds)), make([]*item, len(cmds))
	slot := 0
	for _, run := range runs {
		var call callID
		if run.call != 0 {
			call = callID{s, run.call}
		}
		for range run.commands {
			i := &all[slot]
			i.cmd, i.to, i.slot, i.call = &cmds[slot], fw, slot, call
			items[slot] = i
			s.n.resume(ts, i)
			slot++
		}
	}
	s.open.Add(1)
	s.n.metrics.forwardedIn.Add(float64(len(cmds)))
	s.n.admission.accept(items...)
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
		go func() { // The goroutine that settles commands must not wait for the disk.
			for i := range fw.outs {
				fw.s.n.replica.complete(&fw.outs[i])
			}
			fw.answer()
		}()
	default:
		fw.answer()
	}
}

func (fw *forwarded) answer() {
	peer.Recycle(fw.frame)
	if fsm.Version(fw.s.knows.Load()) < explainedRefusals {
		for i := range fw.outs {
			if o := &fw.outs[i]; codeOf(o.Err) >= outcomeFirstCause {
				o.Err = errUnexplained // An older peer would treat the more specific code as an unknown outcome.
			}
		}
	}
	splitResults(fw.outs, func(first int, part []fsm.Outcome) {
		fw.s.Respond(fw.id, peer.FrameResults, appendResults(nil, first, part))
	})
	fw.s.open.Add(-1)
}

// query responds to a forwarded read after it has confirmed this node's leadership.
func (s *server) query(f peer.Frame) error {
	var q fsm.Query
	known, err := readRequest(f.Payload, &q)
	if err != nil {
		return err
	}
	if !known || q.Needs() > fsm.LastVersion {
		s.Respond(f.ID, peer.FrameAnswer, []byte{answerLater})
		return nil
	}
	s.n.confirmer.confirm(func(leads bool) {
		if !leads {
			s.Respond(f.ID, peer.FrameAnswer, nil)
			return
		}
		answer := func(ctx context.Context) {
			q.Abandoned = func() bool { return ctx.Err() != nil }
			a := s.n.readState(q)
			switch {
			case ctx.Err() != nil:
				s.Respond(f.ID, peer.FrameAnswer, nil) // An empty response means that this node is not the leader.
			case s.n.replica.load(&a) != nil:
				s.Respond(f.ID, peer.FrameAnswer, []byte{answerUnread})
			default:
				s.Respond(f.ID, peer.FrameAnswer, encodeAnswer(a))
			}
		}
		switch {
		case q.Kind == fsm.QueryInspect:
			go answer(context.Background()) // This query may read a payload from disk.
			return
		case q.Light():
			answer(context.Background())
			return
		}
		go func() {
			s.n.heavyReads <- struct{}{}
			defer func() { <-s.n.heavyReads }()
			// The caller has given up after this timeout.
			ctx, cancel := context.WithTimeout(context.Background(), s.n.cfg.tuning.callTimeout)
			defer cancel()
			answer(ctx)
		}()
	})
	return nil
}

func (s *server) wait(f peer.Frame) error {
	spool, queue, err := decodeNames(f.Payload)
	if err != nil {
		return err
	}
	if s.waits[f.ID] != nil {
		return peer.ErrBadFrame
	}
	s.waits[f.ID] = s.n.waits.Add(spool, queue, func(lost bool) {
		payload := []byte{0}
		if lost {
			payload[0] = 1
		}
		s.Respond(f.ID, peer.FrameWoken, payload)
	})
	return nil
}

// join responds to a node that asks to join.
func (s *server) join(f peer.Frame) error {
	var a joinRequest
	if err := json.Unmarshal(f.Payload, &a); err != nil {
		return err
	}
	if a.ID() != s.Peer || !s.Peer.Valid() {
		return peer.ErrBadFrame
	}
	if host, _, err := net.SplitHostPort(s.RemoteAddr().String()); err == nil {
		a.Address = discovery.WithHost(a.Address, host)
	}
	answer, err := json.Marshal(s.n.membership.admit(a))
	if err != nil {
		return err
	}
	s.Respond(f.ID, peer.FrameJoinAnswer, answer)
	return nil
}

func (s *server) forget(id uint64) {
	if w := s.waits[id]; w != nil {
		delete(s.waits, id)
		s.n.waits.End(w)
	}
}

// readRequest decodes a peer's request. It reports known as false if the request has an unknown
// field, which means that the peer runs a later version. Such a field may restrict the request,
// so it must not be ignored.
func readRequest(data []byte, to any) (known bool, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if d.Decode(to) == nil && !d.More() {
		return true, nil
	}
	return false, json.Unmarshal(data, to)
}

// answerLater is the response to a query that only a later version knows.
const answerLater = 1

// answerUnread is the response if no reachable node has a good copy of the payload. Earlier
// versions treat it as malformed, and repeat the query.
const answerUnread = 2

var errLaterRequest = errors.New("the leader does not know the request")

// encodeAnswer encodes a query's result. The payload follows the JSON document, because JSON
// strings cannot hold arbitrary bytes.
func encodeAnswer(a fsm.Answer) []byte {
	payload := a.Payload
	a.Payload = ""
	doc, err := json.Marshal(a)
	if err != nil {
		return nil
	}
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(doc)+len(payload)), uint32(len(doc)))
	return append(append(b, doc...), payload...)
}

func decodeAnswer(data []byte) (a fsm.Answer, err error) {
	if len(data) == 0 {
		return a, errNotLeader
	}
	if len(data) == 1 && data[0] == answerLater {
		return a, errLaterRequest
	}
	if len(data) == 1 && data[0] == answerUnread {
		return a, errUnreadAnswer
	}
	if len(data) < 4 || uint64(len(data)) < 4+uint64(binary.BigEndian.Uint32(data)) {
		return a, peer.ErrBadFrame
	}
	end := 4 + binary.BigEndian.Uint32(data)
	if err := json.Unmarshal(data[4:end], &a); err != nil {
		return a, peer.ErrBadFrame
	}
	a.Payload = string(data[end:])
	return a, nil
}
