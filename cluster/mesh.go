package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// mesh keeps a link to every other member, and the last status that each reported.
type mesh struct {
	raft      *raftView
	dialer    *peer.Dialer
	discovery discovery.Service
	checker   *copyChecker
	tuning    *tuning
	wallClock func() time.Time
	stop      <-chan struct{}
	log       *slog.Logger

	status       func() peerStatus              // returns this node's status
	onStatus     func(member.ID, peerView)      // receives each status of an accepted process, and must call setView
	closeStalled func(member.ID, time.Duration) // see [peer.Transport.CloseStalled]

	mu       sync.Mutex
	stopped  bool
	links    map[member.ID]*peer.Link
	dialing  map[member.ID]bool
	contacts map[member.ID]contact
	wg       sync.WaitGroup
}

// contact is what this node knows of a member.
type contact struct {
	view    *peerView   // its last status; nil while there is no link
	heard   time.Time   // when it last sent anything
	since   time.Time   // when this node first saw it as a member
	knows   fsm.Version // the last log version that it reported, or 0
	partial bool        // it last reported an incomplete payload file
	failure error       // the error of the last dial
}

const (
	linkDialTimeout = time.Second
	// firstPongTimeout leaves the peer time to probe this node's previous process.
	firstPongTimeout = 3 * linkDialTimeout
)

// link returns the live link to a peer, or nil.
func (m *mesh) link(id member.ID) *peer.Link {
	m.mu.Lock()
	l := m.links[id]
	m.mu.Unlock()
	if l == nil || !l.Alive() {
		return nil
	}
	return l
}

// leaderLink returns the link to the leader, or nil if this node leads or has no such link.
func (m *mesh) leaderLink() *peer.Link {
	id := m.raft.remoteLeader()
	if id == "" {
		return nil
	}
	l := m.link(id)
	if l == nil {
		m.want(id)
	}
	return l
}

// alive reports whether a member has responded recently.
func (m *mesh) alive(id member.ID) bool {
	return id == m.raft.self || (m.link(id) != nil && time.Since(m.contact(id).heard) < m.tuning.peerTimeout)
}

// missing returns the members that have been unreachable for a while.
func (m *mesh) missing() []member.ID {
	return slices.DeleteFunc(m.raft.peers(), func(id member.ID) bool { return m.alive(id) || m.silence(id) <= m.tuning.goneAfter })
}

// pingAll sends this node's status to every linked member at once.
func (m *mesh) pingAll() {
	for _, id := range m.raft.peers() {
		if l := m.link(id); l != nil {
			m.ping(l)
		}
	}
}

// want starts to dial a member, unless there is a link or a dial already.
func (m *mesh) want(id member.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.links[id]
	if m.stopped || m.dialing[id] || (l != nil && l.Alive()) {
		return
	}
	m.dialing[id] = true
	m.wg.Add(1)
	go m.dial(id, l != nil)
}

func (m *mesh) dial(id member.ID, lost bool) {
	defer m.wg.Done()
	l, view, err := m.find(id)
	m.mu.Lock()
	delete(m.dialing, id)
	c := m.contacts[id]
	c.failure = err
	if err != nil {
		c.view = nil
		delete(m.links, id)
	}
	m.contacts[id] = c
	if err != nil {
		m.mu.Unlock()
		m.checker.copies.Unreachable(id)
		if lost {
			m.log.Warn("a peer is unreachable", "peer", id, "error", err)
		}
		return
	}
	if m.stopped {
		m.mu.Unlock()
		l.Close()
		return
	}
	m.links[id] = l
	m.mu.Unlock()
	m.log.Info("linked to a peer", "peer", id)
	m.onStatus(id, view)
	m.ping(l) // The first answer may have waited for a probe, which distorts its clock offset.
	m.raft.leaderChanged.fire()
	m.wg.Add(1)
	go func() {
		defer m.wg.Done()
		<-l.Done()
		if m.raft.isPeer(id) {
			m.want(id)
		}
	}()
}

// find tries the addresses of a member until it reaches a process that this node accepts.
func (m *mesh) find(id member.ID) (l *peer.Link, v peerView, failure error) {
	discovered, _ := m.discovery.Address(id.Node(), id.Instance())
	for _, address := range m.checker.copies.Addresses(id, discovered) {
		l, v, err := m.connect(id, address, m.status(), firstPongTimeout)
		if err == nil {
			if err = m.checker.checkCallee(id, address, &v.peerStatus, m.checker.probe(id)); err == nil {
				l.SetProcess(v.process())
				return l, v, nil
			}
			l.Close()
		}
		failure = err
	}
	return nil, peerView{}, cmp.Or(failure, fmt.Errorf("%s: its address is not known", id))
}

// connect opens a link to the process at an address and waits for its answer to a ping.
func (m *mesh) connect(id member.ID, address string, ping peerStatus, timeout time.Duration) (*peer.Link, peerView, error) {
	conn, err := m.dialer.DialAddress(address, peer.KindLink, id, linkDialTimeout)
	if err != nil {
		return nil, peerView{}, err
	}
	type answer struct {
		view peerView
		err  error
	}
	l, answered := peer.NewLink(id, conn), make(chan answer, 2) // An answer can race with the end of the link.
	m.ask(l, ping, func(v peerView, err error) { answered <- answer{v, err} })
	var a answer
	select {
	case a = <-answered:
	case <-time.After(timeout):
		a.err = errors.New("it did not respond to a ping in time")
	case <-m.stop:
		a.err = errNodeClosing
	}
	if a.err != nil {
		l.Close()
		return nil, peerView{}, fmt.Errorf("%s: %w", id, a.err)
	}
	return l, a.view, nil
}

func (m *mesh) setView(id member.ID, v peerView) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.contacts[id]
	c.view, c.heard, c.knows, c.partial = &v, v.at, known(v.Knows), v.PartialPayloads
	m.contacts[id] = c
}

// onPing notes that a member has pinged this node, and updates its resources.
func (m *mesh) onPing(id member.ID, v *peerStatus) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.contacts[id]
	c.heard, c.knows = time.Now(), known(v.Knows)
	if c.view != nil {
		now := *c.view
		now.resources = v.resources
		c.view = &now
	}
	m.contacts[id] = c
}

func (m *mesh) contact(id member.ID) contact {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.contacts[id]
}

// view returns the last status of a linked member.
func (m *mesh) view(id member.ID) (peerView, bool) {
	if v := m.contact(id).view; v != nil {
		return *v, true
	}
	return peerView{}, false
}

func (m *mesh) run(stop <-chan struct{}) {
	tick := time.NewTicker(m.tuning.pingInterval)
	defer tick.Stop()
	for {
		members := m.raft.peers()
		m.keep(members)
		for _, id := range members {
			if m.silence(id) > m.tuning.peerTimeout {
				m.closeStalled(id, m.tuning.peerTimeout)
			}
			l := m.link(id)
			switch {
			case l == nil:
				m.want(id)
			case l.Silence() > m.tuning.peerTimeout:
				l.Close()
			default:
				m.ping(l)
			}
		}
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// keep starts to watch new members, and forgets removed ones.
func (m *mesh) keep(members []member.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range members {
		if c := m.contacts[id]; c.since.IsZero() {
			c.since = time.Now()
			m.contacts[id] = c
		}
	}
	maps.DeleteFunc(m.contacts, func(id member.ID, _ contact) bool { return !slices.Contains(members, id) })
}

// silence is how long a member has sent nothing.
func (m *mesh) silence(id member.ID) time.Duration {
	switch c := m.contact(id); {
	case !c.heard.IsZero():
		return time.Since(c.heard)
	case !c.since.IsZero():
		return time.Since(c.since)
	}
	return 0
}

func (m *mesh) close() {
	m.mu.Lock()
	m.stopped = true
	var all []*peer.Link
	for _, l := range m.links {
		all = append(all, l)
	}
	m.mu.Unlock()
	for _, l := range all {
		l.Close()
	}
	m.wg.Wait()
}

// ask sends a ping. done must not block.
func (m *mesh) ask(l *peer.Link, ping peerStatus, done func(peerView, error)) {
	doc, err := json.Marshal(ping)
	if err != nil {
		done(peerView{}, err)
		return
	}
	start, startMs := time.Now(), m.wallClock().UnixMilli()
	l.Request(peer.FramePing, doc, func(f peer.Frame, err error) bool {
		var v peerStatus
		if err == nil && (f.Type != peer.FramePong || json.Unmarshal(f.Payload, &v) != nil) {
			err = peer.ErrBadFrame
		}
		rtt := time.Since(start)
		middle := startMs + rtt.Milliseconds()/2
		done(peerView{
			peerStatus: v, at: time.Now(), rtt: rtt, lag: ping.Applied - min(ping.Applied, v.Applied),
			offset: time.Duration(v.ClockMs-middle) * time.Millisecond,
		}, err)
		return true
	})
}

// ping asks a linked peer for its peerStatus. It closes the link if the process at the other end
// is no longer the accepted one.
func (m *mesh) ping(l *peer.Link) { m.pingThen(l, func() {}) }

// refreshLagging waits briefly for a new status of the members that were lagging. One that has just
// restarted would otherwise still count as behind when it already reports that it is ready.
func (m *mesh) refreshLagging(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, m.tuning.pingInterval)
	defer cancel()
	var pongs []chan struct{}
	for _, id := range m.raft.peers() {
		if v, _ := m.view(id); v.lags() {
			if l := m.link(id); l != nil {
				pong := make(chan struct{})
				pongs = append(pongs, pong)
				m.pingThen(l, sync.OnceFunc(func() { close(pong) }))
			}
		}
	}
	for _, pong := range pongs {
		select {
		case <-pong:
		case <-ctx.Done():
		}
	}
}

func (m *mesh) pingThen(l *peer.Link, done func()) {
	m.ask(l, m.status(), func(v peerView, err error) {
		defer done()
		if err != nil {
			return
		}
		_, address, _ := m.checker.copies.Accepted(l.Peer)
		if !m.checker.isAccepted(l.Peer, &v.peerStatus) || m.checker.checkCallee(l.Peer, address, &v.peerStatus, noProbe) != nil {
			l.Close()
			return
		}
		m.onStatus(l.Peer, v)
	})
}
