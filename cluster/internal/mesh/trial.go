package mesh

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// A new leader must open connections and send large packets. Small pings on an old link prove neither: they pass
// a wrong MTU, an expired certificate, and a firewall that lets established connections continue. So each node
// regularly tries both with each member.

const (
	trialBytes       = 10 << 10 // more than a jumbo frame
	trialsForAnError = 2
)

// trials is the state of the trial connections to one member.
type trials struct {
	running bool
	passed  time.Time
	failed  int   // in a row
	failure error // of the last one

	deadAddress string // the member's announced address, if the last trial passed only at another one
}

// startTrial sends a large ping on a new connection in the background, if that is due.
func (m *Mesh) startTrial(id member.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.contacts[id]
	isLinked := c.View != nil
	isDue := !c.trials.running && time.Since(c.trials.passed) >= health.TrialInterval
	if m.stopped || !isLinked || !isDue {
		return
	}
	c.trials.running = true
	m.contacts[id] = c
	m.wg.Go(func() { m.try(id, c.View.Announced) })
}

func (m *Mesh) try(id member.ID, announced string) {
	_, address, _ := m.checker.copies.Accepted(id)
	err := m.tryAddress(id, address)
	outcome := trials{passed: time.Now()}
	usesAnother := err == nil && announced != "" && announced != address
	if usesAnother && m.tryAddress(id, announced) != nil {
		outcome.deadAddress = announced
	}
	// If the member has stopped or paused, the trial says nothing about the network.
	running := errors.Is(err, errNoPong) || m.Responds(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.contacts[id]
	c.trials.running = false
	if err == nil {
		c.trials = outcome
	} else if running {
		c.trials.failure = err
		c.trials.failed++
		if c.trials.failed == trialsForAnError {
			m.cfg.Log.Warn("a large request on a new connection does not reach a peer: check firewalls, the MTU and certificates", "peer", id, "error", err)
		}
	}
	m.contacts[id] = c
}

func (m *Mesh) tryAddress(id member.ID, address string) error {
	ping := m.cfg.Status()
	ping.Probe = true
	ping.Note = strings.Repeat(" ", trialBytes)
	l, _, err := m.open(id, address, ping, firstPongTimeout)
	if err == nil {
		l.Close()
	}
	return err
}

// Unreached reports whether this node has failed to connect to a member, or to send it a large request.
func (m *Mesh) Unreached(id member.ID) bool {
	c := m.Contact(id)
	return c.trials.failed >= trialsForAnError || c.Failure != nil && m.Link(id) == nil
}

// Lossy reports whether a member is unreached although it accepts connections, because what follows gets lost. The
// old connections then carry no large request either. They still may if a firewall or a certificate is the cause.
func (m *Mesh) Lossy(id member.ID) bool {
	return m.Unreached(id) && lostAfterConnecting(m.WhyUnreached(id))
}

// StillLinked reports whether a member is unreached only by new connections, while an old one still works.
func (m *Mesh) StillLinked(id member.ID) bool {
	return m.Unreached(id) && !m.Lossy(id) && m.Alive(id)
}

// lostAfterConnecting recognizes the timeouts of a ping, and of a TLS handshake, which has large packets too.
func lostAfterConnecting(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	return errors.Is(err, errNoPong) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// WhyUnreached returns the last error behind [Mesh.Unreached].
func (m *Mesh) WhyUnreached(id member.ID) error {
	c := m.Contact(id)
	return cmp.Or(c.Failure, c.trials.failure)
}
