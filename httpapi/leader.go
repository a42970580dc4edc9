package httpapi

// headerLeader tells clients whether the responding node is the leader. It does not give the leader's
// address, because a node does not know which addresses and proxies a client uses to reach the other
// nodes.
const headerLeader = "Spooler-Leader"

// LeaderBroker is an optional extension of [Broker]. Without it, responses do not say whether
// the node leads.
type LeaderBroker interface {
	// Leads reports whether this node serves writes without forwarding them. It is called for
	// every request, so it must not block.
	Leads() bool
}

// All responses share these values, so the header costs no allocation.
var leaderValue, followerValue = []string{"true"}, []string{"false"}

func (c *request) announceLeader() {
	if c.s.leader == nil {
		return
	}
	value := followerValue
	if c.s.leader.Leads() {
		value = leaderValue
	}
	c.w.Header()[headerLeader] = value
}
