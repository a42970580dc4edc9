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

// keepJoining periodically contacts the known peers that are not alive. While this node is alone, it also
// contacts the join addresses. Gossip by itself would not reconnect the two sides of a partition.
func (g *Gossip) keepJoining() {
	defer g.done.Done()
	for alone := 0; ; alone++ {
		if g.keyring != nil {
			if err := renewKeys(g.keyring, g.cfg.Keys()); err != nil {
				g.log.Warn("some gossip keys could not be installed", "error", err)
			}
		}
		joined := make(chan error, 1)
		go func() {
			ask, seeds := g.missing()
			g.locate(seeds)
			joined <- g.join(append(ask, seeds...))
		}()
		var err error
		select {
		case err = <-joined:
		case <-g.stop: // Do not wait for the join, which blocks for ten seconds on an unreachable machine.
			return
		}
		if len(g.Peers()) > 0 {
			alone = 0
		} else if alone == roundsBeforeWarning && err != nil {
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

// locate resolves the join addresses and remembers the results. [Gossip.Peers] uses them to mark the nodes
// that are at a join address ([Peer.Seed]).
func (g *Gossip) locate(seeds []string) {
	for _, s := range seeds {
		host, port, err := SplitAddress(s, DefaultPort)
		if err != nil {
			continue
		}
		hosts, _ := net.LookupHost(host) // A name that does not resolve yet is retried while this node is alone.
		g.mu.Lock()
		for _, h := range hosts {
			g.seeds[net.JoinHostPort(h, strconv.Itoa(port))] = true
		}
		g.mu.Unlock()
	}
}

// join contacts each address in a separate call to memberlist. In a single call, one address that
// responds, such as this node's own, would hide the errors of the other addresses.
func (g *Gossip) join(addresses []string) error {
	var failed []error
	for _, a := range addresses {
		if _, err := g.list.Join([]string{a}); err != nil {
			failed = append(failed, errors.Unwrap(err)) // Unwrap, because memberlist wraps the error in a list.
		}
	}
	return errors.Join(failed...)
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

// missing returns the addresses to contact. The first result has the addresses of the known peers that are
// not alive. The second has the join addresses, but only if there is no live peer or all live peers belong
// to other clusters.
func (g *Gossip) missing() (ask, seeds []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, k := range g.known {
		if _, ok := g.alive[id]; !ok && k.Gossip != "" {
			ask = append(ask, k.Gossip)
		}
	}
	for _, p := range g.alive {
		if !p.Foreign(g.self.ClusterID) {
			return ask, nil
		}
	}
	return ask, g.cfg.Join
}
