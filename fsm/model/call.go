package model

import (
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// call is the latest call of a session.
type call struct {
	name  fsm.Call
	count uint64
	ids   map[uint16]fsm.MessageID // by item
	last  uint16                   // the item that was accepted last
	size  int

	// These are set instead of the name for a send with an attempt number.
	queue    uint64
	attempts claim
}

// LimitCalls makes the table of calls smaller than it is in a cluster.
func (m *Model) LimitCalls(size int) { m.callsLimit = size }

// Ticket returns the ticket for a call that begins now.
func (m *Model) Ticket() fsm.Ticket { return fsm.Ticket{Cluster: m.cluster, Calls: m.callsMade} }

// sendInCall applies a send of a call, unless an earlier attempt was accepted or may have been.
func (m *Model) sendInCall(c *fsm.Command) fsm.Result {
	name := *c.Call
	i := slices.IndexFunc(m.calls, func(k call) bool { return k.queue == 0 && k.name.Session == name.Session })
	known := i >= 0 && m.calls[i].name.Number == name.Number && m.calls[i].name.ID == name.ID
	if known {
		if id, ok := m.calls[i].ids[c.CallItem]; ok {
			return fsm.Result{Code: fsm.CodeDuplicate, ID: id}
		}
	} else {
		goodTicket := name.Ticket.Cluster == m.cluster && m.callsForgotten <= name.Ticket.Calls && name.Ticket.Calls <= m.callsMade
		if !goodTicket || i >= 0 && name.Number <= m.calls[i].name.Number {
			return refuse(fsm.CodeCallForgotten)
		}
	}
	alone := *c
	alone.Call = nil
	r := m.send(&alone)
	if r.Code != fsm.CodeOK && r.Code != fsm.CodeDuplicate {
		return r
	}
	m.calls = slices.Clone(m.calls) // Copies of the model share the list and its maps.
	if !known {
		m.callsMade++
		m.calls = slices.DeleteFunc(m.calls, func(k call) bool { return k.queue == 0 && k.name.Session == name.Session })
		m.calls = append(m.calls, call{name: name, count: m.callsMade, ids: map[uint16]fsm.MessageID{}, size: 6})
		i = len(m.calls) - 1
	}
	m.calls[i].accept(c.CallItem, r.ID)
	m.forgetCalls()
	return r
}

// accept records an item. It takes room unless both the item and its id follow those that were accepted last.
func (k *call) accept(item uint16, id fsm.MessageID) {
	if item != k.last+1 || k.ids[k.last] != (fsm.MessageID{Queue: id.Queue, Message: id.Message - 1}) {
		k.size++
	}
	k.ids = maps.Clone(k.ids)
	k.ids[item] = id
	k.last = item
}

// forgetCalls drops the oldest calls until the others fit into the table.
func (m *Model) forgetCalls() {
	size := 0
	for _, k := range m.calls {
		size += k.size
	}
	for size > m.callsLimit {
		size -= m.calls[0].size
		m.callsForgotten = m.calls[0].count
		m.calls = m.calls[1:]
	}
}
