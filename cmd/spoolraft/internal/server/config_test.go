package server

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/fsm"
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

func TestLogLevelAliases(t *testing.T) {
	c, _ := resolve(t, "--log-level", "warning")
	if c.LogLevel != slog.LevelWarn {
		t.Errorf("warning is %v", c.LogLevel)
	}
	t.Setenv("SPOOLRAFT_LOG_LEVEL", "loud")
	if _, err := resolve(t); err == nil || !strings.Contains(err.Error(), "debug, info, warn or error") {
		t.Errorf("loud: %v", err)
	}
}

// The order of precedence is flag, environment, file, default.
func TestPrecedence(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config.yaml")
	file := `
# a comment
node-id: from-file
data: from-file
http: ":1"
join: [a:1, b:2]
expect: 3
insecure-any-key: true
max-messages: 10
log-level: warn
---
`
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SPOOLRAFT_CONFIG", path)
	t.Setenv("SPOOLRAFT_NODE_ID", "from-env")
	t.Setenv("SPOOLRAFT_DATA", "from-env")
	t.Setenv("SPOOLRAFT_ADVERTISE", "") // An empty variable counts as unset.
	c, err := resolve(t, "--node-id", "from-flag")
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeID != "from-flag" || c.Data != "from-env" || c.HTTP != ":1" || c.Peer != DefaultPeer || c.Expect != 3 {
		t.Errorf("resolved to %+v", c)
	}
	if len(c.Join) != 2 || c.Join[1] != "b:2" || !c.InsecureAnyKey || c.LogLevel.String() != "WARN" {
		t.Errorf("resolved to %+v", c)
	}
	if c.Caps != (fsm.Caps{MaxMessages: 10}) {
		t.Errorf("caps are %+v", c.Caps)
	}
}

// A second YAML document in the configuration file keeps a new node from starting. A node that the first
// release created still starts, because that release ignored the document.
func TestSecondDocument(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "config.yaml")
	for name, text := range map[string]string{path: "node-id: n1\n---\nnotes: mine\n", filepath.Join(dir, "node.json"): `{"format": 2, "nodeId": "n1", "instanceId": "a"}`} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for data, ok := range map[string]bool{dir: true, filepath.Join(dir, "new"): false} {
		if c, err := resolve(t, "--config", path, "--data", data, "--insecure-any-key"); (err == nil) != ok || c.ignored != path {
			t.Errorf("with the data in %s: %v", data, err)
		}
	}
}

func TestMisspeltVariables(t *testing.T) {
	for name, misspelt := range map[string]bool{
		"PEERTLS": true, "GOSSIP_KEY": true, "PEER_TLS": false, "SECRET_REDIS": false,
		"SERVICE_HOST": false, "PORT_8080_TCP_ADDR": false, "NODES_SERVICE_PORT_PEER": false, // Kubernetes sets these variables.
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(envPrefix+name, "x")
			c, err := resolve(t, "--node-id", "n1", "--data", "d", "--insecure-any-key")
			if err != nil || slices.Contains(c.misspelt, envPrefix+name) != misspelt {
				t.Errorf("%v, %v", c.misspelt, err)
			}
		})
	}
}

func TestDefaults(t *testing.T) {
	c, err := resolve(t, "--node-id", "n1", "--data", "d", "--insecure-any-key")
	if err != nil {
		t.Fatal(err)
	}
	if c.Expect != 1 || c.LogStore != "wal" || c.MaxPayload != 1<<20 || c.AccessLog || c.Caps != (fsm.Caps{}) {
		t.Errorf("resolved to %+v", c)
	}
}

func TestEveryFlagHasAnEnvironmentVariable(t *testing.T) {
	values := map[string]string{"int": "1", "uint64": "7", "bool": "true", "stringSlice": "a:1", "string": ":9"}
	var c Config
	f := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.AddFlags(f)
	f.VisitAll(func(flag *pflag.Flag) {
		if value, ok := values[flag.Value.Type()]; ok {
			t.Setenv(EnvName(flag.Name), value)
		}
	})
	if err := fromEnv(f); err != nil {
		t.Fatal(err)
	}
	f.VisitAll(func(flag *pflag.Flag) {
		if _, ok := values[flag.Value.Type()]; ok && !flag.Changed {
			t.Errorf("%s does not set --%s", EnvName(flag.Name), flag.Name)
		}
	})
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
