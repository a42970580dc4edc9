package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// This file names the calls that store messages, so that the cluster recognizes their retries. It follows the rules
// in docs/reference/http-calls.md.

const (
	headerCall   = "Spoolraft-Call"
	headerTicket = "Spoolraft-Ticket"

	// ticketPause keeps a client from asking before every send if a proxy blocks the request for a ticket.
	ticketPause = 250 * time.Millisecond
	// ticketLife is how long a ticket is used. With an older one, other clients may have pushed the table of calls so
	// far that the cluster would not recognize a retry.
	ticketLife = time.Second
)

// sessions holds what a client needs to name its calls.
type sessions struct {
	mu        sync.Mutex
	ticket    string
	received  time.Time // by the wall clock, which also runs while the machine is suspended
	notBefore time.Time // of the next request for a ticket
	free      []session
}

// session makes one call at a time. The cluster remembers only its latest.
type session struct {
	name   string
	number uint64
}

func (s *sessions) take() session {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.free) == 0 {
		return session{name: rand.Text()}
	}
	last := s.free[len(s.free)-1]
	s.free = s.free[:len(s.free)-1]
	return last
}

func (s *sessions) release(free session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = append(s.free, free)
}

// current returns the latest ticket, or "". It also reports whether it is time to ask for one.
func (s *sessions) current() (ticket string, ask bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isFresh := s.ticket != "" && time.Since(s.received).Abs() < ticketLife
	return s.ticket, !isFresh && !time.Now().Before(s.notBefore)
}

// setTicket records the ticket that a node has issued. After "", the earlier ticket stays in use. It returns the latest one.
func (s *sessions) setTicket(ticket string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ticket == "" {
		s.notBefore = time.Now().Add(ticketPause)
		return s.ticket
	}
	s.ticket = ticket
	s.received = time.Now().Round(0)
	return ticket
}

// dropTicket forgets a ticket that the cluster has refused.
func (s *sessions) dropTicket() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ticket = ""
}

// sendCall is the state of a send, a publish or one part of a batch of them. All attempts have the same name. The first
// unknown outcome fixes that name, or its absence. Until then, a name that the cluster refuses is replaced. Afterwards,
// only a call whose messages all have keys can go on without it.
//
// A nil *sendCall stands for a request that is never named.
type sendCall struct {
	sessions *sessions
	session  session
	name     string // the value of headerCall, or "" if there was no ticket
	keyed    bool   // whether every message has a key
	inDoubt  bool   // whether an attempt has had an unknown outcome
}

// beginSend returns a call that the caller must end. It is nil if the client makes no retries.
func (c *Client) beginSend(keyed bool) *sendCall {
	if c.config.RetryFor < 0 {
		return nil
	}
	return &sendCall{sessions: &c.sessions, session: c.sessions.take(), keyed: keyed}
}

func (s *sendCall) end() {
	if s != nil {
		s.sessions.release(s.session)
	}
}

// handOver returns the name for a message that continues alone. The session is not used again, because its next call
// would replace the record on which that message relies.
func (s *sendCall) handOver() string {
	if s == nil {
		return ""
	}
	s.session = session{name: rand.Text()}
	return s.name
}

// isNamed reports whether the cluster would recognize a repeat of the latest attempt by its name.
func (s *sendCall) isNamed() bool { return s != nil && s.name != "" }

// needsNoWindow reports whether a retry is safe however late it comes.
func (s *sendCall) needsNoWindow() bool {
	if s == nil {
		return false
	}
	reliesOnName := s.isNamed() && !s.keyed
	return !s.inDoubt || reliesOnName
}

// mayRestart reports whether an attempt failed only because of its name, and the next can do without that name.
func (s *sendCall) mayRestart(e *Error) bool {
	return s != nil && e.Kind == CallForgotten && (s.keyed || !s.inDoubt)
}

// noteFailure records the failure of an attempt, or of one of its messages.
func (s *sendCall) noteFailure(e *Error) {
	if s == nil {
		return
	}
	s.inDoubt = s.inDoubt || e.Outcome == Unknown
	if s.mayRestart(e) {
		s.name = ""
		s.session = session{name: rand.Text()} // A copy of this process may be using the old one.
	}
}

// nameAttempt adds the name of its call to the next attempt of k. It leaves k.effect alone, so that a send without a
// key waits out a silence as patiently as one that cannot be repeated.
func (c *Client) nameAttempt(ctx context.Context, p *attemptSchedule, k *call) *Error {
	s := k.send
	if s.name == "" && !s.inDoubt {
		ticket, err := c.ticket(ctx, p, !c.isExpendable(*k))
		if err != nil {
			return err
		}
		s.chooseName(ticket)
	}
	if s.name == "" {
		k.header.Del(headerCall)
		return nil
	}
	k.header.Set(headerCall, s.name+itemsField(k.items))
	if s.inDoubt && !s.keyed {
		k.query.Set(paramRepeatable, "true") // The node then refuses the request if a proxy has removed the name.
	}
	return nil
}

func (s *sendCall) chooseName(ticket string) {
	if ticket != "" {
		s.session.number++
		s.name = "ticket=" + ticket + "; id=" + rand.Text() + "; session=" + s.session.name + "; number=" + strconv.FormatUint(s.session.number, 10)
	}
}

// ticket returns a ticket, or "" if it gets none. It fails if the node is unavailable.
func (c *Client) ticket(ctx context.Context, p *attemptSchedule, patient bool) (string, *Error) {
	ticket, ask := c.sessions.current()
	if !ask {
		return ticket, nil
	}
	a, err := c.attempt(ctx, p, call{
		method: http.MethodGet, path: "/v1/features", header: http.Header{"Prefer": {"wait-for-ticket"}}, patient: patient, read: listsFeatures,
	})
	switch {
	case err == nil:
		return c.sessions.setTicket(a.header.Get(headerTicket)), nil
	case err.Status == 0, busy(err.Status) && err.Status != http.StatusNotImplemented:
		return "", err
	}
	return c.sessions.setTicket(""), nil // After a refusal, the send goes ahead, because a proxy may forward only some paths.
}

func listsFeatures(a *response) bool {
	var body struct{ Features []string }
	return json.Unmarshal(a.body, &body) == nil && body.Features != nil
}

// noteTicket takes the ticket from the response to a send.
func (c *Client) noteTicket(a *response, err *Error) {
	switch {
	case err == nil && a.header.Get(headerTicket) != "":
		c.sessions.setTicket(a.header.Get(headerTicket))
	case err != nil && err.Kind == CallForgotten:
		c.sessions.dropTicket()
		c.sessions.setTicket(err.ticket)
	}
}

// itemsField returns the field of headerCall for ascending positions, or "" if they count from 0.
func itemsField(items []int) string {
	if len(items) == 0 || items[len(items)-1] == len(items)-1 {
		return ""
	}
	field := []byte("; items")
	separator := byte('=')
	for first := 0; first < len(items); {
		last := first
		for last+1 < len(items) && items[last+1] == items[last]+1 {
			last++
		}
		field = strconv.AppendInt(append(field, separator), int64(items[first]), 10)
		if last > first {
			field = strconv.AppendInt(append(field, '-'), int64(items[last]), 10)
		}
		separator = ','
		first = last + 1
	}
	return string(field)
}
