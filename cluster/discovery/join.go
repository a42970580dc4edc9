package discovery

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	rejoinInterval      = 2 * time.Second
	roundsBeforeWarning = 3 // failed rounds before a warning is logged
)

// keepJoining periodically contacts every known peer and join address at which no node is alive. Gossip by
// itself would not connect groups of nodes that came up apart, or the two sides of a partition.
func (g *Gossip) keepJoining() {
	defer g.done.Done()
	for alone, warned := 0, false; ; alone++ {
		if g.keyring != nil {
			if err := renewKeys(g.keyring, g.cfg.Keys()); err != nil {
				g.log.Warn("some gossip keys could not be installed", "error", err)
			}
		}
		for _, address := range g.missing() {
			g.contact(address)
		}
		for _, seed := range g.cfg.Join {
			g.attempt("look up "+seed, func() error { return g.contactSeed(seed) })
		}
		if len(g.Peers()) > 0 {
			alone, warned = 0, false
			g.failures.Clear()
		} else if err := g.failure(); alone >= roundsBeforeWarning && !warned && err != nil {
			warned = true
			g.log.Warn("no other node answers gossip: check --join, the ports (TCP and UDP), and that --gossip-keys includes the other nodes' keys", "error", err)
		}
		g.remember()
		select {
		case <-time.After(rejoinInterval):
		case <-g.stop:
			return
		}
	}
}

// attempt runs f in the background, unless the previous attempt with that name is still running. Nothing
// waits for it, because an unreachable machine or name server blocks it for ten seconds.
func (g *Gossip) attempt(name string, f func() error) {
	if _, busy := g.busy.LoadOrStore(name, true); busy {
		return
	}
	go func() {
		defer g.busy.Delete(name)
		if err := f(); err != nil {
			g.failures.Store(name, err)
		} else {
			g.failures.Delete(name)
		}
	}()
}

func (g *Gossip) failure() (all error) {
	for _, err := range g.failures.Range {
		all = errors.Join(all, err.(error))
	}
	return all
}

// contactSeed resolves a join address, which may stand for several nodes, and contacts them. It remembers
// their addresses for [Peer.Seed].
func (g *Gossip) contactSeed(seed string) error {
	host, port, err := SplitAddress(seed, DefaultPort)
	if err != nil {
		return err
	}
	ips, err := net.LookupIP(host)
	if err != nil {
		return err
	}
	var addresses []string
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip.String(), strconv.Itoa(port)))
	}
	g.mu.Lock()
	g.seeds[seed] = addresses
	_, ownPort, _ := net.SplitHostPort(g.bound)
	own := net.JoinHostPort(g.host, ownPort)
	g.mu.Unlock()
	peers := g.Peers()
	for _, address := range addresses {
		if address != own && !slices.ContainsFunc(peers, func(p Peer) bool { return p.gossip == address }) {
			g.contact(address)
		}
	}
	return nil
}

func (g *Gossip) contact(address string) {
	g.attempt(address, func() error {
		select {
		case <-g.stop:
			return nil
		default:
		}
		_, err := g.list.Join([]string{address})
		return errors.Unwrap(err) // Unwrap, because memberlist wraps the error in a list.
	})
}

// renewKeys makes the ring hold exactly these keys, in this order. It removes keys only from the end of
// the ring, because removing any other key would shift the slice while other goroutines read it.
func renewKeys(ring *memberlist.Keyring, keys [][]byte) error {
	if slices.EqualFunc(ring.GetKeys(), keys, bytes.Equal) {
		return nil
	}
	for _, k := range keys {
		if err := ring.AddKey(k); err != nil {
			return err
		}
	}
	for _, k := range slices.Backward(keys) {
		if err := ring.UseKey(k); err != nil {
			return err
		}
	}
	for _, old := range slices.Backward(ring.GetKeys()[len(keys):]) {
		if err := ring.RemoveKey(old); err != nil {
			return err
		}
	}
	return nil
}

// missing returns the addresses of the known peers that are not alive.
func (g *Gossip) missing() (ask []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, k := range g.known {
		if _, ok := g.alive[id]; !ok && k.Gossip != "" {
			ask = append(ask, k.Gossip)
		}
	}
	return ask
}
