package mesh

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
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
)

// Config holds what a [Mesh] and its [Checker] need from their node.
type Config struct {
	Raft      *raftview.View
	Identity  *raftview.Identity
	Dialer    *peer.Dialer
	Discovery discovery.Service
	Tasks     *lifecycle.Tasks
	Log       *slog.Logger

	DataDir   string // the directory in which the [Checker] stores what it remembers about other members
	Restarted bool   // whether the data directory had Raft state when this process started
	BaseIndex uint64 // the last log index when this process started

	Floor fsm.Version // the log version that a peer must support to get a link

	PingInterval time.Duration
	PeerTimeout  time.Duration // how long a link may be silent before it is closed
	GoneAfter    time.Duration // how long a member may be silent before it counts as missing

	WallClock    func() time.Time
	Applied      func() uint64                  // returns this node's applied index
	Status       func() Status                  // returns this node's status
	OnStatus     func(member.ID, View)          // receives the status of each peer that the [Checker] accepts; the function must pass it on to [Mesh.SetView]
	CloseStalled func(member.ID, time.Duration) // see [peer.Transport.CloseStalled]
	KeepPools    func([]member.ID)              // see [peer.Transport.KeepPools]
	Disconnect   func(member.ID)                // closes the Raft connections with a member
}

// Mesh keeps a link to every other member, and the last status that each reported.
type Mesh struct {
	cfg     Config
	checker *Checker

	mu       sync.Mutex
	stopped  bool
	links    map[member.ID]*peer.Link
	dialing  map[member.ID]int // the number of dials in progress
	contacts map[member.ID]Contact
	wg       sync.WaitGroup
}

// New returns a mesh without links. It loads the checker's records from the data directory.
func New(cfg Config) *Mesh {
	m := &Mesh{cfg: cfg, links: make(map[member.ID]*peer.Link), dialing: make(map[member.ID]int), contacts: make(map[member.ID]Contact)}
	m.checker = &Checker{cfg: &m.cfg, mesh: m, copies: newCopyDetector(cfg.DataDir, cfg.Raft.Self(), cfg.Restarted, cfg.PeerTimeout)}
	return m
}

// Checker returns the part of the mesh that detects a process which runs on a stale copy or a clone of a
// member's data directory.
func (m *Mesh) Checker() *Checker { return m.checker }

// Contact holds this node's information about another member.
type Contact struct {
	View    *View       // the member's last status; nil while there is no link
	Heard   time.Time   // when the member last sent anything
	since   time.Time   // when this node first saw the member in the configuration
	Knows   fsm.Version // the latest log version that the member reported supporting, or 0
	Failure error       // the error of the last dial

	ManualUpgrade bool // the member's last [Status.ManualUpgrade]

	calledBack time.Time // when [Mesh.CallBack] last dialed the member
	roundTrips roundTrips
	trials     trials
}

const (
	// DialTimeout bounds each round trip of an attempt to connect to a peer.
	DialTimeout = time.Second
	// firstPongTimeout is the timeout of the first ping on a link. If this node has restarted, the peer may
	// first dial the address of this node's previous process, to rule out that two processes run as the same
	// member. The timeout allows for that dial.
	firstPongTimeout = 3 * DialTimeout
)

// Link returns the live link to a peer, or nil.
func (m *Mesh) Link(id member.ID) *peer.Link {
	m.mu.Lock()
	l := m.links[id]
	m.mu.Unlock()
	if l == nil || !l.Alive() {
		return nil
	}
	return l
}

// LeaderLink returns the link to the leader, or nil if this node leads or has no such link.
func (m *Mesh) LeaderLink() *peer.Link {
	id := m.cfg.Raft.RemoteLeader()
	if id == "" {
		return nil
	}
	l := m.Link(id)
	if l == nil {
		m.Connect(id)
	}
	return l
}

// Alive reports whether a member has responded recently.
func (m *Mesh) Alive(id member.ID) bool {
	return id == m.cfg.Raft.Self() || (m.Link(id) != nil && time.Since(m.Contact(id).Heard) < m.cfg.PeerTimeout)
}

// Responds reports whether a member keeps up with this node's pings. It notices a failure sooner than
// [Mesh.Alive].
func (m *Mesh) Responds(id member.ID) bool {
	l := m.Link(id)
	return l != nil && l.Silence() < 2*m.cfg.PingInterval
}

// Missing returns the members that have been unreachable for a while.
func (m *Mesh) Missing() []member.ID {
	return slices.DeleteFunc(m.cfg.Raft.Peers(), func(id member.ID) bool { return m.Alive(id) || m.Silence(id) <= m.cfg.GoneAfter })
}

// TooOld returns the members whose last dial has ended with [ErrTooOld].
func (m *Mesh) TooOld() []member.ID {
	return slices.DeleteFunc(m.cfg.Raft.Peers(), func(id member.ID) bool { return !errors.Is(m.Contact(id).Failure, ErrTooOld) })
}

// PingAll sends this node's status to every linked member at once.
func (m *Mesh) PingAll() {
	for _, id := range m.cfg.Raft.Peers() {
		if l := m.Link(id); l != nil {
			m.Ping(l)
		}
	}
}

// Connect starts to dial a member, unless there is a link or a dial already.
func (m *Mesh) Connect(id member.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dialing[id] == 0 {
		m.startDial(id)
	}
}

// Greet asks a member for its status at once. It dials the member if there is no link.
func (m *Mesh) Greet(id member.ID) {
	if l := m.Link(id); l != nil {
		m.Ping(l)
	} else {
		m.Connect(id)
	}
}

// CallBack dials a member that has pinged this node, unless a link exists. It dials even if an earlier
// dial is in progress, because that dial may have begun while the member was down. Each dial includes a
// ping, which can make the member call back in turn, so CallBack dials at most once per ping interval.
func (m *Mesh) CallBack(id member.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.contacts[id]; time.Since(c.calledBack) >= m.cfg.PingInterval && m.startDial(id) != nil {
		c.calledBack = time.Now()
		m.contacts[id] = c
	}
}

// Reach dials the members that have no link, and waits for the dials to end. A member that still has no
// link afterwards was unreachable during this call, and not merely at the last periodic dial.
func (m *Mesh) Reach() {
	var dials []<-chan struct{}
	peers := m.cfg.Raft.Peers()
	m.mu.Lock()
	for _, id := range peers {
		if ended := m.startDial(id); ended != nil {
			dials = append(dials, ended)
		}
	}
	m.mu.Unlock()
	for _, ended := range dials {
		<-ended
	}
}

// startDial dials a member in the background. It returns a channel that is closed when the dial has ended,
// or nil if no dial is needed. The caller holds the lock.
func (m *Mesh) startDial(id member.ID) <-chan struct{} {
	l := m.links[id]
	if m.stopped || l != nil && l.Alive() {
		return nil
	}
	m.dialing[id]++
	ended := make(chan struct{})
	m.wg.Go(func() {
		defer close(ended)
		m.dial(id, l != nil)
	})
	return ended
}

func (m *Mesh) dial(id member.ID, lost bool) {
	l, view, err := m.find(id)
	m.mu.Lock()
	if m.dialing[id]--; m.dialing[id] == 0 {
		delete(m.dialing, id)
	}
	if other := m.links[id]; m.stopped || other != nil && other.Alive() {
		m.mu.Unlock()
		if err == nil {
			l.Close()
		}
		return
	}
	c := m.contacts[id]
	c.Failure = err
	if err != nil {
		c.View = nil
		delete(m.links, id)
	}
	m.contacts[id] = c
	if err != nil {
		m.mu.Unlock()
		m.checker.copies.Unreachable(id)
		if lost {
			m.cfg.Log.Warn("a peer is unreachable", "peer", id, "error", err)
		}
		return
	}
	m.links[id] = l
	m.mu.Unlock()
	m.cfg.Log.Info("linked to a peer", "peer", id)
	m.cfg.OnStatus(id, view)
	m.Ping(l) // Measure the clock offset again. The measurement assumes equal delays in both directions, but the peer may have delayed the first pong to check this node.
	m.cfg.Raft.NotifyChange()
	m.wg.Go(func() {
		<-l.Done()
		if m.cfg.Raft.IsPeer(id) {
			m.Connect(id)
		}
	})
}

// find tries the addresses of a member until it reaches a process that the [Checker] accepts as that
// member, and not as a stale copy or a clone.
func (m *Mesh) find(id member.ID) (l *peer.Link, v View, failure error) {
	discovered, _ := m.cfg.Discovery.Address(id.Node(), id.Instance())
	for _, address := range m.checker.copies.Addresses(id, discovered) {
		l, v, err := m.open(id, address, m.cfg.Status(), firstPongTimeout)
		if err == nil {
			if err = m.checker.checkCallee(id, address, &v.Status, m.checker.probe(id)); err == nil {
				l.SetProcess(v.process())
				return l, v, nil
			}
			l.Close()
		}
		failure = err
	}
	return nil, View{}, cmp.Or(failure, fmt.Errorf("%s: its address is not known", id))
}

var errNoPong = errors.New("it did not respond to a ping in time")

// ErrTooOld ends the link to a peer that does not support [Config.Floor]. No other code ever meets such a peer.
var ErrTooOld = errors.New("its release is too old to run beside this one")

// open opens a link to the process at an address and waits for its response to a ping.
func (m *Mesh) open(id member.ID, address string, ping Status, timeout time.Duration) (*peer.Link, View, error) {
	conn, err := m.cfg.Dialer.DialAddress(address, peer.KindLink, id, DialTimeout)
	if err != nil {
		return nil, View{}, err
	}
	type response struct {
		view View
		err  error
	}
	l, responses := peer.NewLink(id, conn), make(chan response, 2) // A closing link can call the callback a second time.
	m.ask(l, ping, func(v View, err error) { responses <- response{v, err} })
	var a response
	select {
	case a = <-responses:
	case <-time.After(timeout):
		a.err = errNoPong
	case <-m.cfg.Tasks.Stopping():
		a.err = lifecycle.ErrClosing
	}
	if a.err == nil && a.view.Knows < m.cfg.Floor {
		a.err = ErrTooOld
	}
	if a.err != nil {
		l.Close()
		return nil, View{}, fmt.Errorf("%s: %w", id, a.err)
	}
	return l, a.view, nil
}

// SetView records the last status of a member.
func (m *Mesh) SetView(id member.ID, v View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.contacts[id]
	c.View, c.Heard, c.Knows = &v, v.At, v.Knows
	c.ManualUpgrade, c.roundTrips = v.ManualUpgrade, c.roundTrips.with(v.RTT)
	m.contacts[id] = c
}

// OnPing notes that a member has pinged this node, and records the memory and disk use that the ping
// reports.
func (m *Mesh) OnPing(id member.ID, v *Status) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.contacts[id]
	c.Heard, c.Knows = time.Now(), v.Knows
	if c.View != nil {
		now := *c.View
		now.Resources = v.Resources
		c.View = &now
	}
	m.contacts[id] = c
}

// Contact returns this node's information about a member, whether or not there is a link to it.
func (m *Mesh) Contact(id member.ID) Contact {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.contacts[id]
}

// View returns the last status of a linked member.
func (m *Mesh) View(id member.ID) (View, bool) {
	if v := m.Contact(id).View; v != nil {
		return *v, true
	}
	return View{}, false
}

// Run dials and pings the members until stop is closed.
func (m *Mesh) Run(stop <-chan struct{}) {
	tick := time.NewTicker(m.cfg.PingInterval)
	defer tick.Stop()
	for {
		members := m.cfg.Raft.Peers()
		m.keep(members)
		m.cfg.KeepPools(members)
		for _, id := range members {
			if m.Silence(id) > m.cfg.PeerTimeout {
				m.cfg.CloseStalled(id, m.cfg.PeerTimeout)
			}
			l := m.Link(id)
			switch {
			case l == nil:
				m.Connect(id)
			case l.Silence() > m.cfg.PeerTimeout:
				l.Close()
			default:
				m.Ping(l)
				m.startTrial(id)
			}
		}
		select {
		case <-tick.C:
		case <-stop:
			return
		}
	}
}

// keep creates a [Contact] for each new member, and drops the contacts of removed members.
func (m *Mesh) keep(members []member.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range members {
		if c := m.contacts[id]; c.since.IsZero() {
			c.since = time.Now()
			m.contacts[id] = c
		}
	}
	maps.DeleteFunc(m.contacts, func(id member.ID, _ Contact) bool { return !slices.Contains(members, id) })
}

// Silence returns the time since a member last sent anything. If the member has never sent anything, the
// time counts from when this node first saw it as a member.
func (m *Mesh) Silence(id member.ID) time.Duration {
	switch c := m.Contact(id); {
	case !c.Heard.IsZero():
		return time.Since(c.Heard)
	case !c.since.IsZero():
		return time.Since(c.since)
	}
	return 0
}

// Close closes all links and waits for the dials in progress.
func (m *Mesh) Close() {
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

// ask sends a ping, and passes the response or an error to the callback. The callback must not block.
func (m *Mesh) ask(l *peer.Link, ping Status, done func(View, error)) {
	doc, err := json.Marshal(ping)
	if err != nil {
		done(View{}, err)
		return
	}
	start, startMs := time.Now(), m.cfg.WallClock().UnixMilli()
	l.Request(peer.FramePing, doc, func(f peer.Frame, err error) bool {
		var v Status
		if err == nil && (f.Type != peer.FramePong || json.Unmarshal(f.Payload, &v) != nil) {
			err = peer.ErrBadFrame
		}
		rtt := time.Since(start)
		middle := startMs + rtt.Milliseconds()/2
		done(View{
			Status: v, At: time.Now(), RTT: rtt, Lag: ping.Applied - min(ping.Applied, v.Applied),
			Offset: time.Duration(v.ClockMs-middle) * time.Millisecond,
		}, err)
		return true
	})
}

// Ping asks a linked peer for its [Status]. It closes the link if this node's [Checker] no longer accepts
// the process at the other end as the member that it claims to be.
func (m *Mesh) Ping(l *peer.Link) { m.pingThen(l, func() {}) }

// CloseIfSilent pings a member. It closes the member's link if nothing arrives before the link has been
// silent for the given limit plus the member's [Mesh.Grace].
func (m *Mesh) CloseIfSilent(id member.ID, limit time.Duration) {
	if l := m.Link(id); l != nil {
		m.Ping(l)
		limit += m.Grace(id)
		time.AfterFunc(limit-l.Silence(), func() {
			if l.Silence() >= limit {
				l.Close()
			}
		})
	}
}

// RefreshLagging pings the members whose last status showed them lagging, and waits briefly for their new
// status. Without the refresh, this node could treat a restarted member as lagging although that member
// has caught up and reports that it is ready. For the same reason, it pings the members that last failed to
// connect to a member that is now running.
func (m *Mesh) RefreshLagging(ctx context.Context) {
	m.Refresh(ctx, slices.DeleteFunc(m.cfg.Raft.Peers(), func(id member.ID) bool {
		v, _ := m.View(id)
		return !v.Lags() && !slices.ContainsFunc(v.Health.Unreached, m.Alive)
	}))
}

// Refresh pings the given members, and waits for at most one ping interval until it has their statuses.
func (m *Mesh) Refresh(ctx context.Context, members []member.ID) {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.PingInterval)
	defer cancel()
	var pongs []chan struct{}
	for _, id := range members {
		if l := m.Link(id); l != nil {
			pong := make(chan struct{})
			pongs = append(pongs, pong)
			m.pingThen(l, sync.OnceFunc(func() { close(pong) }))
		}
	}
	for _, pong := range pongs {
		select {
		case <-pong:
		case <-ctx.Done():
		}
	}
}

func (m *Mesh) pingThen(l *peer.Link, done func()) {
	m.ask(l, m.cfg.Status(), func(v View, err error) {
		defer done()
		if err != nil {
			return
		}
		_, address, _ := m.checker.copies.Accepted(l.Peer)
		if !m.checker.IsAccepted(l.Peer, &v.Status) || m.checker.checkCallee(l.Peer, address, &v.Status, noProbe) != nil {
			l.Close()
			return
		}
		m.cfg.OnStatus(l.Peer, v)
	})
}

// DialExtra opens an additional link to a member. A process on a copy of the member's data directory can
// claim the same identity, so DialExtra dials the address of the process that the [Checker] has accepted
// as the real member. The caller must close the link.
func (m *Mesh) DialExtra(id member.ID) (*peer.Link, error) {
	_, address, _ := m.checker.copies.Accepted(id)
	conn, err := m.cfg.Dialer.DialAddress(address, peer.KindLink, id, DialTimeout)
	if err != nil {
		return nil, err
	}
	return peer.NewLink(id, conn), nil
}
