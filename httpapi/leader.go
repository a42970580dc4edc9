package httpapi

// headerLeader tells clients whether the responding node is the leader. It does not give the leader's
// address, because a node does not know which addresses and proxies a client uses to reach the other
// nodes.
const headerLeader = "Spooler-Leader"

// All responses share these values, so the header costs no allocation.
var leaderValue, followerValue = []string{"true"}, []string{"false"}

func (c *request) announceLeader() {
	if c.s.hideLeader {
		return
	}
	value := followerValue
	if c.s.broker.Leads() {
		value = leaderValue
	}
	c.w.Header()[headerLeader] = value
}
