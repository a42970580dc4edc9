package discovery

import (
	"maps"
	"net"
	"testing"
	"time"
)

func TestOnlyAReplacedAddressCountsAsAMove(t *testing.T) {
	type addresses = map[string]string
	for name, c := range map[string]struct {
		later     addresses
		preferred string // the address that a new start would choose
		want      string
	}{
		"nothing changes":               {addresses{"10.0.0.1": "eth0"}, "10.0.0.1", ""},
		"an address is added":           {addresses{"10.0.0.1": "eth0", "10.0.0.9": "eth0"}, "10.0.0.9", ""},
		"the link is down":              {addresses{}, "", ""},
		"only another network is left":  {addresses{"10.1.0.1": "eth1"}, "10.1.0.1", ""},
		"a new lease":                   {addresses{"10.0.0.9": "eth0", "10.1.0.1": "eth1"}, "10.0.0.9", "10.0.0.9"},
		"only a later bridge is left":   {addresses{"172.17.0.1": "docker0"}, "172.17.0.1", ""},
		"another network's new lease":   {addresses{"10.1.0.9": "eth1"}, "10.1.0.9", ""},
		"the address has just returned": {addresses{}, "10.0.0.1", ""},
		"the second address remains":    {addresses{"10.0.0.2": "eth0"}, "10.0.0.2", "10.0.0.2"},
	} {
		current, preferred := addresses{"10.0.0.1": "eth0", "10.0.0.2": "eth0", "10.1.0.1": "eth1"}, "10.0.0.1"
		network := networkInfo{
			private:    func() (string, bool) { return preferred, false },
			towards:    func(string, time.Time) net.IP { return nil },
			interfaces: func() addresses { return maps.Clone(current) },
		}
		chosen, err := network.choose(nil)
		if err != nil {
			t.Fatal(err)
		}
		current, preferred = c.later, c.preferred
		if got := network.replacement(chosen, nil); got != c.want {
			t.Errorf("%s: the replacement is %q, want %q", name, got, c.want)
		}
	}
}
