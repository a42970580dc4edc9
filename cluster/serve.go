package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/membership"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/internal/repair"
	"github.com/spoolraft/spoolraft/cluster/internal/waits"
	"github.com/spoolraft/spoolraft/fsm"
)

// server handles the requests that one peer sends over its link, which is the connection that the peer has
// opened to this node.
type server struct {
	*peer.Session
	n *Node

	waits     map[uint64]*waits.Waiter // by request id; only the goroutine that reads the link uses it
	proposals *propose.Receiver
	open      atomic.Int64 // admin requests that have no response yet
}

// serveLink handles a peer's requests in the background until its link ends.
func (n *Node) serveLink(session *peer.Session) {
	s := &server{Session: session, n: n, waits: make(map[uint64]*waits.Waiter)}
	respond := func(id uint64, typ peer.FrameType, payload []byte) {
		n.meter.Record(time.Now(), 0, len(payload))
		session.Respond(id, typ, payload)
	}
	s.proposals = propose.NewReceiver(propose.ReceiverConfig{
		Tracer: n.cfg.Tracer, Respond: respond,
		Received: n.metrics.received, Accept: n.admission.Accept, Complete: n.repair.Complete,
	})
	n.servers.add(s)
	started := n.life.Tasks().Go(func() {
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
		if s := key.(*server); s.open.Load() > 0 || !s.proposals.Idle() || !s.Flushed() {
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

// handle processes one request from the peer. The response may be sent after handle has returned. If
// handle returns an error, the link is closed.
//
// handle blocks only on the state machine's lock and, if it proposes an entry, on Raft's main goroutine.
// While it is blocked, the peer's pings get no response either. If Raft stalls, the peer therefore closes
// the link, as it would with any hung leader.
func (s *server) handle(f peer.Frame) error {
	switch f.Type {
	case peer.FramePropose, peer.FrameTracedPropose:
		return s.proposals.Handle(f)
	case peer.FrameRead:
		return s.query(f)
	case peer.FrameWait, peer.FrameKeyedWait:
		return s.wait(f)
	case peer.FrameForget:
		s.forget(f.ID)
		return nil
	case peer.FrameConfirm:
		s.Respond(f.ID, peer.FrameTerm, binary.BigEndian.AppendUint64(nil, s.n.raft.Term()))
		return nil
	case peer.FrameCanvass:
		s.Respond(f.ID, peer.FramePosition, s.n.failover.Position())
		return nil
	case peer.FramePing:
		return s.ping(f)
	case peer.FrameJoin:
		return s.join(f)
	case peer.FrameAdmin:
		return s.administer(f)
	case peer.FrameFetch:
		return s.n.repair.Serve(f.Payload, func(copies []byte) { s.Respond(f.ID, peer.FramePayloads, copies) })
	default:
		return peer.ErrBadFrame
	}
}

// query responds to a forwarded read after it has confirmed this node's leadership.
func (s *server) query(f peer.Frame) error {
	var q fsm.Query
	known, err := readRequest(f.Payload, &q)
	if err != nil {
		return err
	}
	if !known || q.Needs() > fsm.LastVersion {
		s.Respond(f.ID, peer.FrameQueryResult, []byte{resultLater})
		return nil
	}
	s.n.confirmer.Confirm(func(leads bool) {
		if !leads {
			s.Respond(f.ID, peer.FrameQueryResult, nil)
			return
		}
		answer := func(ctx context.Context) {
			q.Abandoned = func() bool { return ctx.Err() != nil }
			var a fsm.QueryResult
			s.n.readState(&q, &a)
			s.n.transport.AnnounceCommit()
			switch {
			case ctx.Err() != nil:
				s.Respond(f.ID, peer.FrameQueryResult, nil) // The query timed out. The peer treats an empty response as [fsm.ErrNoLeader].
			case s.n.repair.Load(&a) != nil:
				s.Respond(f.ID, peer.FrameQueryResult, []byte{resultUnread})
			default:
				s.Respond(f.ID, peer.FrameQueryResult, encodeQueryResult(a))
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
			slots := s.n.slotsFor(&q)
			slots <- struct{}{}
			defer func() { <-slots }()
			// Limit the query to callTimeout, because the peer stops waiting for the response after that time.
			ctx, cancel := context.WithTimeout(context.Background(), s.n.cfg.tuning.callTimeout)
			defer cancel()
			answer(ctx)
		}()
	})
	return nil
}

func (s *server) wait(f peer.Frame) error {
	poll, err := decodeLongPoll(f)
	if err != nil {
		return err
	}
	if s.waits[f.ID] != nil {
		return peer.ErrBadFrame
	}
	s.waits[f.ID] = s.n.waits.AddKeyed(poll.spool, poll.queue, poll.key, func(lost bool) {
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
	var a membership.JoinRequest
	if err := json.Unmarshal(f.Payload, &a); err != nil {
		return err
	}
	if a.ID() != s.Peer || !s.Peer.Valid() {
		return peer.ErrBadFrame
	}
	if host, _, err := net.SplitHostPort(s.RemoteAddr().String()); err == nil {
		a.Address = discovery.WithHost(a.Address, host)
	}
	answer, err := json.Marshal(s.n.membership.Admit(a))
	if err != nil {
		return err
	}
	s.Respond(f.ID, peer.FrameJoinResponse, answer)
	return nil
}

func (s *server) forget(id uint64) {
	if w := s.waits[id]; w != nil {
		delete(s.waits, id)
		s.n.waits.End(w)
	}
}

// readRequest decodes a peer's request. It returns false if the request has an unknown field, which means
// that the peer runs a later version. The caller must not ignore such a field, because it may restrict the
// request.
func readRequest(data []byte, to any) (known bool, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if d.Decode(to) == nil && !d.More() {
		return true, nil
	}
	return false, json.Unmarshal(data, to)
}

// resultLater is the response to a forwarded query that this node cannot understand, because the query
// needs a newer version than this node runs.
const resultLater = 1

// resultUnread is the response to a query for a message's payload if no reachable node has a good copy.
const resultUnread = 2

var errLaterRequest = errors.New("the leader does not know the request")

// encodeQueryResult encodes a query's result. The payload follows the JSON document, because JSON
// strings cannot hold arbitrary bytes.
func encodeQueryResult(a fsm.QueryResult) []byte {
	payload := a.Payload
	a.Payload = ""
	doc, err := json.Marshal(a)
	if err != nil {
		return nil
	}
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(doc)+len(payload)), uint32(len(doc)))
	return append(append(b, doc...), payload...)
}

func decodeQueryResult(data []byte) (a fsm.QueryResult, err error) {
	if len(data) == 0 {
		return a, fsm.ErrNoLeader
	}
	if len(data) == 1 && data[0] == resultLater {
		return a, errLaterRequest
	}
	if len(data) == 1 && data[0] == resultUnread {
		return a, repair.ErrUnread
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

// longPoll is what a follower tells the leader about a receive that waits.
type longPoll struct {
	spool, queue string
	key          fsm.Fingerprint // the receive key, or zero
}

// encode returns the poll's frame, which has the key before the names if there is one.
func (p longPoll) encode() (peer.FrameType, []byte) {
	if p.key == (fsm.Fingerprint{}) {
		return peer.FrameWait, appendNames(nil, p.spool, p.queue)
	}
	return peer.FrameKeyedWait, appendNames(p.key[:], p.spool, p.queue)
}

func decodeLongPoll(f peer.Frame) (p longPoll, err error) {
	names := f.Payload
	if f.Type == peer.FrameKeyedWait {
		names = names[copy(p.key[:], names):]
	}
	p.spool, p.queue, err = decodeNames(names)
	return p, err
}

func appendNames(dst []byte, names ...string) []byte {
	for _, s := range names {
		dst = append(append(dst, byte(len(s))), s...)
	}
	return dst
}

// decodeNames decodes a spool name and a queue name. It rejects invalid names and trailing
// bytes.
func decodeNames(data []byte) (spool, queue string, err error) {
	var names [2]string
	for i := range names {
		if len(data) == 0 || len(data) < 1+int(data[0]) {
			return "", "", peer.ErrBadFrame
		}
		names[i], data = string(data[1:1+int(data[0])]), data[1+int(data[0]):]
		if !fsm.ValidName(names[i]) {
			return "", "", peer.ErrBadFrame
		}
	}
	if len(data) > 0 {
		return "", "", peer.ErrBadFrame
	}
	return names[0], names[1], nil
}
