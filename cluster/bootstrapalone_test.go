package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/discovery"
)

// A node is configured both to join another and to bootstrap alone. It may start only if it
// already has state.
func TestAJoiningNodeDoesNotBootstrapAlone(t *testing.T) {
	t.Parallel()
	cfg := gossiping(t.TempDir(), "a", 0, nil)
	other := discovery.NewGossip(cfg.Gossip, cfg.Advertise, t.TempDir(), testLogger("x"))
	if err := other.Start(announced("x", nil)); err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for _, tt := range []struct {
		join    []string
		refused bool
	}{{[]string{other.Bound()}, true}, {nil, false}, {[]string{other.Bound()}, false}} {
		cfg.Gossip.Join = tt.join
		n, err := Start(t.Context(), cfg)
		if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), "--expect") {
			t.Fatalf("join %v: %v", tt.join, err)
		}
		if err != nil {
			continue
		}
		ready(t, n)
		if err := n.Shutdown(within(t)); err != nil {
			t.Error(err)
		}
	}
}

func TestMayBootstrapAlone(t *testing.T) {
	lookup := func(host string) ([]string, error) {
		at, ok := map[string]string{"n1": "127.0.0.1", "public": "198.51.100.1", "n2": "198.51.100.2"}[host]
		if !ok {
			return nil, errors.New("no such host")
		}
		return []string{at}, nil
	}
	for _, tt := range []struct {
		join   string
		expect int
		ok     bool
	}{
		{"", 1, true}, {"n1:7946", 1, true}, {"public:7946", 1, true}, {"n1:7946,later:7946", 1, true},
		{"n2:7946", 1, false}, {"n1:7946,n2:7946", 1, false}, {"n1:7947", 1, false}, {"n1:7946,n2:7946", 2, true},
	} {
		c := Config{Expect: tt.expect, Advertise: "public:7000"}
		if tt.join != "" {
			c.Gossip.Join = strings.Split(tt.join, ",")
		}
		if err := c.mayBootstrapAlone(lookup); (err == nil) != tt.ok {
			t.Errorf("--join %s --expect %d: %v", tt.join, tt.expect, err)
		}
	}
}
