package httpapi

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

// These headers let a client repeat a send safely. fsm/CALLS.md has the design. They lack the prefix of the API's other
// headers, because a node that does not know them must not reject a first attempt.
const (
	headerCall   = "Spoolraft-Call"
	headerTicket = "Spoolraft-Ticket"
)

const (
	maxCallNameBytes = 128

	// preferTicket is the value of the Prefer header with which a client asks for [request.awaitTicket].
	preferTicket           = "wait-for-ticket"
	replayWait, replayPoll = 500 * time.Millisecond, 10 * time.Millisecond
)

// namedCall is the call that a request belongs to. The zero value stands for none.
type namedCall struct {
	name  *fsm.Call
	items []uint16 // the position in the call of each message of the request; nil if they count from 0
}

// mark makes a command the message at an index of the request.
func (k *namedCall) mark(command *fsm.Command, index int) {
	switch {
	case k.name == nil:
	case k.items == nil:
		command.Call, command.CallItem = k.name, uint16(index)
	default:
		command.Call, command.CallItem = k.name, k.items[index]
	}
}

// issueTicket adds a ticket to the response, if this node has one.
func (c *request) issueTicket() {
	if ticket, ok := c.s.broker.Ticket(); ok {
		c.set(headerTicket, strconv.FormatUint(ticket.Cluster^c.ticketMask(), 16)+"-"+strconv.FormatUint(ticket.Calls, 16))
	}
}

// awaitTicket keeps a node that has just started from denying a ticket only because it has not replayed its log. It fails
// only without a leader, when a send would fail too. A node that stays behind can still forward sends, so it waits briefly.
func (c *request) awaitTicket() *problem {
	isBehind := func() bool {
		_, ok := c.s.broker.Ticket()
		return !ok
	}
	if !isBehind() {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), brokerTimeout)
	defer cancel()
	if _, err := c.s.broker.Read(ctx, fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument}); err != nil {
		return unreadable(err)
	}
	for began := time.Now(); isBehind() && time.Since(began) < replayWait; {
		time.Sleep(replayPoll)
	}
	return nil
}

// ticketMask makes a ticket valid only with the API key that got it. A repeat with another key would otherwise be a new call.
func (c *request) ticketMask() uint64 { return shortened(c.ownName("")) }

func shortened(f fsm.Fingerprint) uint64 { return binary.BigEndian.Uint64(f[:]) }

// ownName returns a fingerprint that differs for each API key.
func (c *request) ownName(text string) fsm.Fingerprint {
	return fsm.FingerprintOf(string(c.digest[:]) + text)
}

// readCall returns the call of a request with the given number of messages.
func (c *request) readCall(messages int) (namedCall, *problem) {
	text, given, p := c.header(headerCall)
	switch {
	case p != nil:
		return namedCall{}, p
	case !given && c.query.repeatable:
		return namedCall{}, badRequest("A send with repeatable=true needs the header %s, which a proxy may have removed", headerCall)
	case !given:
		return namedCall{}, nil
	}
	c.issueTicket()
	fields, err := parseCall(text, messages)
	if err != nil {
		return namedCall{}, badRequest("The header %s is invalid: %v", headerCall, err)
	}
	id := fsm.FingerprintOf(c.spool + "/" + c.queue + "/" + c.topic + "/" + fields.id)
	fields.ticket.Cluster ^= c.ticketMask()
	return namedCall{items: fields.items, name: &fsm.Call{
		Session: c.ownName(cmp.Or(fields.session, fields.id)), Number: fields.number, ID: shortened(id), Ticket: fields.ticket,
	}}, nil
}

// callFields are the fields of headerCall.
type callFields struct {
	ticket      fsm.Ticket
	id, session string
	number      uint64
	items       []uint16
}

func parseCall(text string, messages int) (f callFields, err error) {
	var ticket, number, items string
	for field := range strings.SplitSeq(text, ";") {
		var to *string
		name, value, _ := strings.Cut(input.Trim(field), "=")
		switch name {
		case "ticket":
			to = &ticket
		case "id":
			to = &f.id
		case "session":
			to = &f.session
		case "number":
			to = &number
		case "items":
			to = &items
		}
		if to == nil || *to != "" || value == "" {
			return f, errors.New("its fields are ticket, id, session, number and items, each at most once and with a value")
		}
		*to = value
	}
	if f.id == "" || max(len(f.id), len(f.session)) > maxCallNameBytes {
		return f, fmt.Errorf("it needs an id, and the id and the session may have %d bytes each", maxCallNameBytes)
	}
	f.number, err = strconv.ParseUint(cmp.Or(number, "0"), 10, 64)
	hasOnlyOne := (number == "") != (f.session == "")
	if err != nil || hasOnlyOne {
		return f, fmt.Errorf("a session and a number from 0 to %d go together", uint64(math.MaxUint64))
	}
	f.ticket, err = parseTicket(ticket)
	if err != nil || items == "" {
		return f, err
	}
	f.items, err = parseItems(items, messages)
	return f, err
}

func parseTicket(text string) (fsm.Ticket, error) {
	first, second, _ := strings.Cut(text, "-")
	cluster, clusterErr := strconv.ParseUint(first, 16, 64)
	calls, callsErr := strconv.ParseUint(second, 16, 64)
	if clusterErr != nil || callsErr != nil {
		return fsm.Ticket{}, fmt.Errorf("its ticket must be the %s of an earlier response, such as that to GET /v1/features", headerTicket)
	}
	return fsm.Ticket{Cluster: cluster, Calls: calls}, nil
}

var errCallItems = fmt.Errorf("its items must give one position below %d for each message, in ascending order, such as 0-4,7", fsm.MaxCallItems)

// parseItems expands a list of positions and ranges.
func parseItems(text string, messages int) ([]uint16, error) {
	items := make([]uint16, 0, messages)
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.ParseUint(from, 10, 16)
		last, lastErr := strconv.ParseUint(to, 10, 16)
		ascends := first <= last && (len(items) == 0 || uint64(items[len(items)-1]) < first)
		if firstErr != nil || lastErr != nil || !ascends || last >= fsm.MaxCallItems {
			return nil, errCallItems
		}
		for item := first; item <= last; item++ {
			items = append(items, uint16(item))
		}
	}
	if len(items) != messages {
		return nil, errCallItems
	}
	return items, nil
}

// handleFor returns the handle that the response to a send has, or "". A duplicate of a message without a key is the
// call's own message, so it gets the handle that the lost response had.
func (c *request) handleFor(r *fsm.Result, isKeylessCall bool) string {
	if !c.query.handle || r.Code == fsm.CodeDuplicate && !isKeylessCall {
		return ""
	}
	return c.sealer.Seal(tokenOf(fsm.Handle, r))
}
