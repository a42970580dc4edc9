package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
)

func resolve(t *testing.T, args ...string) (Config, error) {
	t.Helper()
	var c Config
	f := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.AddFlags(f)
	if err := f.Parse(args); err != nil {
		t.Fatal(err)
	}
	return c, c.Resolve(f)
}

// A node starts only if each of its peer and gossip ports is on loopback or has a credential, or if the network is trusted.
func TestOpenPortsNeedConsent(t *testing.T) {
	const both = "--peer-tls and --gossip-keys"
	for args, missing := range map[string]string{
		"":                                   "",
		"--expect 3":                         both,
		"--join a:1 --expect 1":              both,
		"--advertise a":                      both,
		"--peer :7000":                       both,
		"--peer 127.0.0.1:7000":              "--gossip-keys",
		"--gossip :7946 --peer-tls certs":    "--gossip-keys",
		"--expect 3 --gossip-keys keys":      "--peer-tls",
		"--expect 3 --trusted-network":       "",
		"--expect 3 --trusted-network=false": "--peer-tls and --gossip-keys",
		"--expect 3 --gossip-keys keys --peer-tls certs":                      "",
		"--gossip 127.0.0.1:7946 --peer [::1]:7000":                           "",
		"--gossip localhost:7946 --peer localhost:7000":                       "",
		"--gossip localhost:7946 --peer localhost:7000 --advertise 192.0.2.1": "--gossip-keys",
	} {
		err := checkPortsOf(t, t.TempDir(), args)
		if missing == "" && err == nil {
			continue
		}
		if text := fmt.Sprint(err); !strings.Contains(text, "set "+missing+" on all nodes") || !strings.Contains(text, "SPOOLRAFT_TRUSTED_NETWORK=true") {
			t.Errorf("%q lacks %q, but the error is %v", args, missing, err)
		}
	}
}

func checkPortsOf(t *testing.T, data, args string) error {
	t.Helper()
	c, err := resolve(t, append(strings.Fields(args), "--node-id", "n1", "--data", data, "--insecure-any-key")...)
	if err != nil {
		t.Fatal(err)
	}
	gossip, _ := c.gossipAddress(thisMachine)
	return c.checkPorts(gossip)
}

// A node that has once listened for others keeps doing so without any flag, so it needs consent too.
func TestASingleNodeIsPrivateOnlyIfItAlwaysWas(t *testing.T) {
	for _, wasPrivate := range []bool{true, false} {
		data := t.TempDir()
		node, err := cluster.Start(t.Context(), cluster.Config{
			NodeID: "n1", DataDir: data, PeerListen: "127.0.0.1:0", Private: wasPrivate, Discovery: discovery.NewHub().Service(),
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := checkPortsOf(t, data, ""); (err == nil) != wasPrivate {
			t.Errorf("the node was private: %v, and the check returns %v", wasPrivate, err)
		}
	}
}

func TestAnyKeyListensOnLoopbackByDefault(t *testing.T) {
	for args, want := range map[string][2]string{
		"--keys k":                                 {":8080", ""},
		"--keys k --tls d":                         {"", ":8443"},
		"--insecure-any-key":                       {"127.0.0.1:8080", ""},
		"--insecure-any-key --trusted-network":     {"127.0.0.1:8080", ""},
		"--insecure-any-key --tls d":               {"", "127.0.0.1:8443"},
		"--insecure-any-key --http :8080":          {":8080", ""},
		"--insecure-any-key --tls d --https :8443": {"", ":8443"},
	} {
		c, err := resolve(t, append(strings.Fields(args), "--node-id", "n1", "--data", "d")...)
		if got := [2]string{c.HTTP, c.HTTPS}; err != nil || got != want {
			t.Errorf("%s: %q, %v, want %q", args, got, err, want)
		}
	}
}
