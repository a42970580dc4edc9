package capacity

import (
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/internal/warning"
)

const (
	// crowdedPercent is the share of a full node's memory from which its clients count as a cause.
	crowdedPercent = 10
	// maxWarned is how many holders a warning names.
	maxWarned = 3
)

// Warning says why the node with the given resources is full, and what to do. It names queues of all spools, so it is
// only for administrators of the cluster.
func (s *Shortage) Warning(r mesh.Resources) (kind, text string) {
	crowded := r.Memory > 0 && 100*r.MemoryClients/r.Memory >= crowdedPercent
	switch {
	case s.Resource == KeyMemory:
		return warning.NodeFull, s.Node + " has too little memory left for deduplication keys, so the largest holders get no new ones: " +
			"wait for keys to expire, or give it more memory" + s.namedHolders()
	case s.transient:
		return warning.NodeFull, fmt.Sprintf("the receipts of the last two minutes' receives and settlements take %d MiB of the memory of %s, which has too little left, "+
			"so busy queues get 503 for some sends: they expire by themselves, but this load needs more memory", s.Receipts>>20, s.Node)
	case s.Resource == Memory && crowded:
		return warning.NodeCrowded, fmt.Sprintf("connections and requests take about %d%% of the memory of %s, which has too little left, so sends may be rejected: "+
			"use fewer connections and concurrent requests, or give it more memory. If it is still full then, ack or delete messages",
			100*r.MemoryClients/r.Memory, s.Node) + s.namedHolders()
	}
	rejected := "sends to the largest queues"
	if s.RejectsAll() {
		rejected = "all sends"
	}
	var orDisconnect string
	if s.RejectsAll() && s.Resource == Memory { // The member with the least memory left may not be s.Node.
		orDisconnect = " use fewer connections,"
	}
	return warning.NodeFull, fmt.Sprintf("%s has too little %s left, so %s are rejected: ack or delete messages, keep results for less time,%s or give it more %[2]s",
		s.Node, s.Resource, rejected, orDisconnect) + s.namedHolders()
}

// namedHolders returns the sentences that end a warning.
func (s *Shortage) namedHolders() string {
	if s.Refused == 0 {
		return ". No queue holds much of it"
	}
	var text strings.Builder
	named := s.Largest[:min(len(s.Largest), maxWarned)]
	for _, h := range named {
		text.WriteString(". The " + h.String())
		if h.Spool != "" {
			text.WriteString(" in spool " + h.Spool)
		}
		text.WriteString(" holds " + h.Contents())
	}
	if s.Refused > len(named) {
		fmt.Fprintf(&text, ". In all, %d queues, topics or channels are at their limit", s.Refused)
	}
	return text.String()
}
