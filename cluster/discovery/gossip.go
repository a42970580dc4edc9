package discovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
)

const (
	DefaultPort = 7946
	peersFile   = "peers.json"
)

// GossipConfig configures how a node finds other nodes.
type GossipConfig struct {
	Listen string   // host:port, both for TCP and UDP
	Join   []string // host[:port] of some other nodes

	// Keys returns the encryption keys, each of 16, 24 or 32 bytes. The first key encrypts
	// outgoing messages, and all keys decrypt incoming ones. Gossip calls it every few seconds.
	// If Keys is nil, gossip is not encrypted.
	Keys func() [][]byte
}

// Gossip implements [Service] with memberlist. If memberlist declares a node dead, Gossip only
// logs that, and keeps the node's last known address.
type Gossip struct {
	cfg       GossipConfig
	advertise string // host that peers should use, or ""
	dir       string
	home      pinned.Dir
	log       *slog.Logger
	network   networkInfo
	chosen    *choice // nil if the address is configured; set by Start

	// mu must not be held during a call to memberlist, because memberlist holds its own locks
	// while it calls back.
	mu      sync.Mutex
	list    *memberlist.Memberlist
	self    Peer
	alive   map[string]Peer // indexed by the node's name in memberlist, which is its [member.ID]
	known   map[string]knownPeer
	leaving map[string]bool     // nodes to forget once they are no longer alive
	seeds   map[string][]string // what each join address last resolved to
	unsaved bool                // whether the known map has changed since it was last saved
	bound   string              // address of the gossip port
	host    string              // the host at which other nodes reach this one
	stop    chan struct{}
	done    sync.WaitGroup
	keyring *memberlist.Keyring // nil if gossip is not encrypted

	busy     sync.Map // the lookups and contacts that are under way
	failures sync.Map // the error of the last lookup or contact, for each that failed
}

// knownPeer holds a peer's last known addresses. It is saved on disk, so that a node can find its peers
// even if the nodes at its join addresses are gone.
type knownPeer struct {
	Address string `json:"address"`
	Gossip  string `json:"gossip,omitempty"`
	Started int64  `json:"started,omitempty"`
}

func NewGossip(cfg GossipConfig, advertise, dir string, log *slog.Logger) *Gossip {
	host, _, err := net.SplitHostPort(advertise)
	if err != nil {
		host = advertise
	}
	g := &Gossip{
		cfg: cfg, advertise: host, dir: dir, home: pinned.At(dir), log: log, network: networkInfo{privateAddress, addressTowards, interfaceNames},
		alive: make(map[string]Peer), known: make(map[string]knownPeer), leaving: make(map[string]bool),
		seeds: make(map[string][]string), stop: make(chan struct{}),
	}
	if data, err := os.ReadFile(filepath.Join(dir, peersFile)); err == nil {
		_ = json.Unmarshal(data, &g.known) // The file is only a hint, so an unreadable one is ignored.
	}
	return g
}

func (g *Gossip) Start(self Peer) error {
	g.mu.Lock()
	g.self = self
	g.mu.Unlock()
	c := memberlist.DefaultLANConfig()
	c.Name = string(self.ID())
	c.Label = "spoolraft"
	c.Logger = gossipLogger(g.log)
	c.Delegate = g
	c.Events = g
	c.Conflict = g
	// Let a node that returns with a new address reuse its gossip name at once. That is safe because
	// names are partly random, so no other node can have the same name.
	c.DeadNodeReclaimTime = time.Millisecond
	host, port, err := SplitAddress(g.cfg.Listen, DefaultPort)
	if err != nil {
		return fmt.Errorf("gossip address %q: %w", g.cfg.Listen, err)
	}
	if host != "" {
		c.BindAddr = host
	}
	c.BindPort, c.AdvertisePort = port, port
	if g.advertise != "" {
		ip, err := net.ResolveIPAddr("ip", g.advertise)
		if err != nil {
			return fmt.Errorf("advertised address %q: %w", g.advertise, err)
		}
		c.AdvertiseAddr = ip.String()
	} else if net.ParseIP(c.BindAddr).IsUnspecified() {
		if g.chosen, err = g.network.choose(g.cfg.Join); err != nil {
			return err
		}
		c.AdvertiseAddr = g.chosen.address
	}
	if g.cfg.Keys != nil {
		if c.Keyring, err = memberlist.NewKeyring(g.cfg.Keys(), g.cfg.Keys()[0]); err != nil {
			return fmt.Errorf("invalid gossip keys: %w", err)
		}
		g.keyring = c.Keyring
	}
	list, err := memberlist.Create(c)
	if err != nil {
		return fmt.Errorf("cannot open the gossip port: %w", err)
	}
	g.mu.Lock()
	g.list, g.bound = list, net.JoinHostPort(c.BindAddr, strconv.Itoa(c.BindPort))
	g.mu.Unlock()
	g.done.Add(1)
	go g.keepJoining()
	return nil
}

// Bound returns the address of the gossip port.
func (g *Gossip) Bound() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.bound
}

func (g *Gossip) Update(self Peer) {
	g.mu.Lock()
	g.self = self
	for id, p := range g.alive {
		if p.Foreign(self.ClusterID) {
			g.forget(id)
		}
	}
	g.mu.Unlock()
	if err := g.list.UpdateNode(time.Second); err != nil {
		g.log.Debug("gossip did not publish this node's update in time", "error", err)
	}
}

func (g *Gossip) Peers() (peers []Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.alive {
		if p.Phase == Waiting && g.hasLostItsPort(p) { // It would cause a warning until memberlist declares it dead.
			continue
		}
		for _, addresses := range g.seeds {
			p.Seed = p.Seed || slices.Contains(addresses, p.gossip)
		}
		peers = append(peers, p)
	}
	return peers
}

// hasLostItsPort reports whether a later process of the same node has p's peer address, which shows that p has
// exited. A connection can reveal that process before gossip does. The caller holds the lock.
func (g *Gossip) hasLostItsPort(p Peer) bool {
	follows := func(node, address string, started int64) bool {
		return node == p.NodeID && address == p.Address && started > p.Started
	}
	for id, k := range g.known {
		if follows(member.ID(id).Node(), k.Address, k.Started) {
			return true
		}
	}
	return follows(g.self.NodeID, WithHost(g.self.Address, g.host), g.self.Started)
}

func (g *Gossip) Address(nodeID, instanceID string) (string, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := member.IDOf(nodeID, instanceID)
	if id == g.self.ID() {
		return WithHost(g.self.Address, g.host), true
	}
	k, ok := g.known[string(id)]
	return k.Address, ok
}

func (g *Gossip) Close() error {
	close(g.stop)
	g.done.Wait()
	g.remember()
	return errors.Join(g.list.Leave(time.Second), g.list.Shutdown())
}

// NotifyJoin implements memberlist.EventDelegate.
func (g *Gossip) NotifyJoin(n *memberlist.Node) { g.heard(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *Gossip) NotifyUpdate(n *memberlist.Node) { g.heard(n, false) }

// NotifyLeave implements memberlist.EventDelegate.
func (g *Gossip) NotifyLeave(n *memberlist.Node) {
	g.mu.Lock()
	_, was := g.alive[n.Name]
	delete(g.alive, n.Name)
	if g.leaving[n.Name] {
		g.forget(n.Name)
	}
	for _, p := range g.alive {
		if p.NodeID == member.ID(n.Name).Node() {
			g.forgetPredecessors(p)
		}
	}
	g.mu.Unlock()
	if was {
		g.log.Info("gossip lost contact with a node", "peer", n.Name)
	}
}

// NotifyConflict implements memberlist.ConflictDelegate. If a node returns with a new address, memberlist
// reports a name conflict until it declares the node at the old address dead, which takes many seconds. In
// the meantime the node's announcements arrive only here, so NotifyConflict records the new address.
func (g *Gossip) NotifyConflict(_, other *memberlist.Node) {
	if p, ok := peerOf(other); ok {
		g.learn(p, other.Address())
	}
}

// peerOf decodes a node's announcement.
func peerOf(n *memberlist.Node) (p Peer, ok bool) {
	p, ok = decodePeer(n.Meta)
	if !ok || string(p.ID()) != n.Name {
		return p, false
	}
	p.Address = WithHost(p.Address, n.Addr.String())
	return p, true
}

// WithHost adds host to an address that has none.
func WithHost(address, host string) string {
	if h, port, err := net.SplitHostPort(address); err == nil && h == "" {
		return net.JoinHostPort(host, port)
	}
	return address
}

func (g *Gossip) Heard(p Peer) { g.learn(p, "") }

func (g *Gossip) Confirm(p Peer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.Started != g.known[string(p.ID())].Started {
		g.place(p, "")
	}
}

// learn records a peer's address, unless a newer one is known. It forgets a peer that belongs to another
// cluster, because contacting that peer again would merge the gossip of the two clusters permanently.
func (g *Gossip) learn(p Peer, gossip string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := string(p.ID())
	if p.Foreign(g.self.ClusterID) {
		g.forget(id)
		return
	}
	if p.ID() != g.self.ID() && p.Started >= g.known[id].Started {
		g.place(p, gossip)
	}
}

// place records a peer's address. The caller holds the lock.
func (g *Gossip) place(p Peer, gossip string) {
	id := string(p.ID())
	old, k := g.known[id], knownPeer{p.Address, gossip, p.Started}
	if k.Gossip == "" {
		k.Gossip = old.Gossip
	}
	if k == old {
		return
	}
	g.known[id] = k
	g.unsaved = true
	if old.Address != "" && old.Address != k.Address {
		g.log.Info("a peer's address changed", "peer", id, "address", k.Address)
	}
}

// Forget implements [Service]. A node that is still alive is forgotten once it stops gossiping.
func (g *Gossip) Forget(nodeID, instanceID string) {
	id := string(member.IDOf(nodeID, instanceID))
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, alive := g.alive[id]; alive {
		g.leaving[id] = true
		return
	}
	g.forget(id)
}

// forget drops a node's record at once. The caller holds the lock.
func (g *Gossip) forget(id string) {
	delete(g.leaving, id)
	if _, known := g.known[id]; known {
		delete(g.known, id)
		g.unsaved = true
	}
}

// forgetPredecessors drops the addresses of the nodes that p has replaced. These are the nodes that have
// p's node id, started before p and are no longer alive. The caller holds the lock.
func (g *Gossip) forgetPredecessors(p Peer) {
	if p.ClusterID == "" {
		return
	}
	for id, k := range g.known {
		if _, alive := g.alive[id]; !alive && k.Started < p.Started && member.ID(id).Node() == p.NodeID && member.ID(id) != p.ID() {
			g.forget(id)
		}
	}
}

func (g *Gossip) heard(n *memberlist.Node, joined bool) {
	p, ok := peerOf(n)
	if !ok {
		return
	}
	g.mu.Lock()
	if p.ID() == g.self.ID() {
		g.host = n.Addr.String()
		g.mu.Unlock()
		return
	}
	p.gossip = n.Address()
	g.alive[n.Name] = p
	g.forgetPredecessors(p)
	g.mu.Unlock()
	g.learn(p, n.Address())
	if joined {
		g.log.Info("gossip found a node", "peer", n.Name, "address", p.Address)
	}
}

// remember saves the known peers if they have changed.
func (g *Gossip) remember() {
	g.mu.Lock()
	unsaved := g.unsaved
	g.unsaved = false
	data, err := json.Marshal(g.known)
	g.mu.Unlock()
	if !unsaved {
		return
	}
	if err == nil {
		err = g.home.WriteFile(peersFile, data)
	}
	if err != nil {
		g.log.Warn("cannot save the peers' addresses", "error", err)
	}
}

// NodeMeta implements memberlist.Delegate.
func (g *Gossip) NodeMeta(limit int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	short := g.self
	data, err := json.Marshal(short)
	if len(data) > limit {
		short.Messages = ""
		data, err = json.Marshal(short)
	}
	if len(data) > limit {
		short.LastWriteMs, short.Reset = 0, false
		data, err = json.Marshal(short)
	}
	if len(data) > limit {
		short.Replaces, short.Rival, short.Phase = "", "", 0
		data, err = json.Marshal(short)
	}
	if err != nil || len(data) > limit {
		g.log.Error("this node cannot be announced: its names and addresses are too long", "bytes", len(data), "limit", limit)
		return nil
	}
	return data
}

func decodePeer(meta []byte) (p Peer, ok bool) {
	err := json.Unmarshal(meta, &p)
	return p, err == nil && p.ID().Valid() && len(p.ClusterID) <= 64
}

// NotifyMsg implements memberlist.Delegate. It does nothing, because nodes send no user messages through
// memberlist.
func (g *Gossip) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (g *Gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (g *Gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (g *Gossip) MergeRemoteState([]byte, bool) {}

// SplitAddress splits host[:port] and gives a missing port its default.
func SplitAddress(s string, defaultPort int) (host string, port int, err error) {
	if s == "" {
		return "", defaultPort, nil
	}
	host, text, err := net.SplitHostPort(s)
	if err != nil {
		return s, defaultPort, nil
	}
	port, err = strconv.Atoi(text)
	if err != nil || port < 0 || port > 65535 {
		return "", 0, fmt.Errorf("port %q is not a number from 0 to 65535", text)
	}
	return host, port, nil
}
