package mesh

import (
	"slices"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Members also learn each other's addresses from connections, and remember them. So a cluster can work although a
// member announces a wrong address, until a new node needs that address to join.

// AddressStatus is what a node reports about announced addresses.
type AddressStatus struct {
	Announced    string      `json:",omitempty"` // the peer address that the sender announces
	Misannounced []member.ID `json:",omitempty"` // the members that the sender reaches, but not at the address that they announce
}

// AddressStatus returns this node's report.
func (m *Mesh) AddressStatus() AddressStatus {
	self := m.cfg.Raft.Self()
	announced, _ := m.cfg.Discovery.Address(self.Node(), self.Instance())
	misannounced := slices.DeleteFunc(m.cfg.Raft.Peers(), func(id member.ID) bool { return !m.Contact(id).misannounces() })
	return AddressStatus{Announced: announced, Misannounced: misannounced}
}

func (c Contact) misannounces() bool {
	return c.View != nil && c.trials.deadAddress != "" && c.trials.deadAddress == c.View.Announced
}

// AddressWarnings names the members that announce an address at which no running member reaches them.
func (m *Mesh) AddressWarnings() (texts []string) {
	reports := map[member.ID]AddressStatus{m.cfg.Raft.Self(): m.AddressStatus()}
	for _, id := range m.cfg.Raft.Peers() {
		if v, ok := m.View(id); ok && m.Alive(id) {
			reports[id] = v.AddressStatus
		}
	}
	for _, id := range m.cfg.Raft.Members() {
		witnesses := 0
		for _, r := range reports {
			if slices.Contains(r.Misannounced, id) {
				witnesses++
			}
		}
		report, running := reports[id]
		allOthersAgree := witnesses > 0 && witnesses == len(reports)-1
		if running && allOthersAgree {
			texts = append(texts, id.Node()+" announces the address "+report.Announced+", at which no other node reaches it, so new nodes may be unable to join: "+
				"restart it with --advertise set to an address that the others can reach")
		}
	}
	return texts
}
