package propose

import (
	"encoding/binary"

	"github.com/spoolraft/spoolraft/fsm"
)

// ticket tells a follower where its forwarded commands are in a log entry, so that the follower can take
// their results from its own state machine. Tickets travel in the entry's extensions and are not stored.
type ticket struct {
	request  uint64 // the id of the frame in which the follower forwarded the commands
	slot     int    // the position of the first of these commands in the forwarded frame
	position int    // the first command's position in the entry
	count    int
}

// followerMaySettle reports whether a command has the same result on every node. A follower that forwarded
// such a command may answer its caller with the result of applying the command to its own state. The
// result of a receive can differ between nodes, because it depends on which payloads the node can read.
func followerMaySettle(c *fsm.Command) bool {
	switch c.Op {
	case fsm.OpSend, fsm.OpSendInOrder, fsm.OpSendMany, fsm.OpAck, fsm.OpAckMany, fsm.OpAckAndSend:
		return true
	}
	return false
}

// ticketsOf returns the tickets for the log entry that holds items. A [ticket] tells a follower where a
// consecutive range of its forwarded commands is in the entry, so that the follower can take their results
// from its own state machine. Only commands that have the same result on every node get a ticket.
func ticketsOf(items []*Item) (tickets []ticket) {
	for position, i := range items {
		from, ok := i.to.(*forwarded)
		if !ok || !followerMaySettle(i.cmd) {
			continue
		}
		t := ticket{from.id, i.slot, position, 1}
		if n := len(tickets) - 1; n >= 0 && tickets[n].continuesWith(t) {
			tickets[n].count++
		} else {
			tickets = append(tickets, t)
		}
	}
	return tickets
}

func (t ticket) continuesWith(next ticket) bool {
	return next.request == t.request && next.slot == t.slot+t.count && next.position == t.position+t.count
}

const ticketBytes = 8 + 3*2

// encodeTickets encodes tickets, which tell a follower where its forwarded commands are in a log entry.
// All fields except the request id fit in 16 bits, because a batch has at most maxBatchCommands commands.
func encodeTickets(tickets []ticket) []byte {
	b := make([]byte, 0, len(tickets)*ticketBytes)
	for _, t := range tickets {
		b = binary.BigEndian.AppendUint64(b, t.request)
		for _, n := range [...]int{t.slot, t.position, t.count} {
			b = binary.BigEndian.AppendUint16(b, uint16(n))
		}
	}
	return b
}

// eachTicket decodes the tickets in b and calls f for each. It ignores a truncated ticket. That is safe,
// because the leader's response also carries the results of the ticket's commands.
func eachTicket(b []byte, f func(ticket)) {
	for ; len(b) >= ticketBytes; b = b[ticketBytes:] {
		number := func(at int) int { return int(binary.BigEndian.Uint16(b[at:])) }
		f(ticket{binary.BigEndian.Uint64(b), number(8), number(10), number(12)})
	}
}
