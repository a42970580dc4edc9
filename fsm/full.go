package fsm

import "strings"

// What a node can have no room for more on.
const (
	OnMemory = "memory"
	OnDisk   = "disk"
)

// FullNode is a node that has no room for more. The leader refuses for it, before it
// proposes anything, what [Machine.Grows] by: who follows cannot refuse.
type FullNode struct {
	Name string
	On   string // OnMemory or OnDisk
}

// Refusal is the answer to a command that was not proposed. It travels as that of a
// full spool, which nodes of every version pass on.
func (f *FullNode) Refusal() Result {
	return Result{Code: CodeSpoolFull, Cap: CapDataBytes, Payload: f.On + " " + f.Name}
}

// FullNode returns the node for which the command was refused, nil where it was for
// another reason.
func (r *Result) FullNode() *FullNode {
	on, name, ok := strings.Cut(r.Payload, " ")
	if r.Code != CodeSpoolFull || !ok {
		return nil
	}
	return &FullNode{Name: name, On: on}
}

func (f *FullNode) String() string { return "the node " + f.Name + " has too little " + f.On + " left" }

// Adds reports whether the command is there to add something. One that takes something
// away too does not, nor does a key of the API: somebody may need it to make room.
func (c *Command) Adds() bool {
	switch c.Op {
	case OpSend, OpSendInOrder, OpClaim, OpClaimAndSend, OpMarkAndSend, OpCreateQueue, OpCreateSpool:
		return true
	case OpPutDocument:
		return c.Kind != APIKeyDocument && c.Kind != KeyStoresDocument
	case OpUpdateThisQueue:
		return c.Metadata != nil
	}
	return false
}

// Grows reports whether the state would be larger after a command that [Command.Adds], or
// an OpAckAndSend. It would not where the command is a repeat, takes the place of something
// as large, or is refused for what it asks for. Of an OpSendInOrder only the first send counts,
// since refusing the command refuses that one.
func (m *Machine) Grows(nowMs int64, c *Command) bool {
	nowMs = max(nowMs, m.nowMs)
	there := false
	switch c.Op {
	case OpSend:
		switch q, ok := m.peek(c.Spool, c.Queue, nowMs); {
		case !ok:
			return false
		case c.isAttempt():
			_, there = q.invoked(c, nowMs)
		case c.Keyed:
			return m.addsKey(nowMs, c)
		}
	case OpUpdateThisQueue:
		q, ok := m.peek(c.Spool, c.Queue, nowMs)
		return ok && c.DataBytes() > len(q.metadata.Text)
	case OpSendInOrder:
		return len(c.Sends()) > 0 && m.Grows(nowMs, &c.Sends()[0])
	case OpAckAndSend:
		q, ok := m.queues.Get(c.Token.Queue)
		if !ok {
			return false
		}
		x, ok := q.messages.get(c.Token.Message)
		return ok && (c.DataBytes() > int(x.payload.size()) || c.Keyed && m.addsKey(nowMs, c))
	case OpClaim, OpClaimAndSend:
		ch, ok := m.channels.Get(c.Name)
		if !ok {
			return false
		}
		there = ch.claims.has(c, nowMs)
	case OpMarkAndSend:
		ch, ok := m.channels.Get(c.Name)
		if !ok {
			return false
		}
		x, _ := ch.marks.bySource.Get(mark{source: c.Source}) // which may yet be moved by the records before
		there = x.generation != c.Generation || c.Offset < x.next || c.WindowSeconds > 0 && ch.claims.has(c, nowMs)
	case OpCreateQueue:
		_, there = m.peek(c.Spool, c.Queue, nowMs)
	case OpCreateSpool:
		_, there = m.spools.Get(c.Spool)
	case OpPutDocument:
		_, there = m.document(c.Kind, c.Name)
	}
	return !there
}

// addsKey reports whether the queue of a keyed command would accept its key as a new one.
func (m *Machine) addsKey(nowMs int64, c *Command) bool {
	q, ok := m.peek(c.Spool, c.Queue, nowMs)
	if !ok || q.settings.DedupWindowSeconds == 0 {
		return false
	}
	_, known := q.remembered(c.Key, nowMs)
	return !known
}

// Leased is how many messages of a queue are leased.
func (m *Machine) Leased(spool, queue string) uint64 {
	if q, ok := m.peek(spool, queue, m.nowMs); ok {
		return uint64(q.pending.Len())
	}
	return 0
}
