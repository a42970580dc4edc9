package settings

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/fsm"

	"github.com/spoolraft/spoolraft/test/support/typos"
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
	if c.NodeID != "from-flag" || c.Data != "from-env" || c.HTTP != ":1" || c.Peer != defaultPeer || c.Expect != 3 {
		t.Errorf("resolved to %+v", c)
	}
	if len(c.Join) != 2 || c.Join[1] != "b:2" || !c.InsecureAnyKey || c.LogLevel.String() != "WARN" {
		t.Errorf("resolved to %+v", c)
	}
	if c.Quotas != (fsm.Quotas{MaxMessages: 10}) {
		t.Errorf("caps are %+v", c.Quotas)
	}
}

func TestSecondDocument(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config.yaml")
	for second, want := range map[string]string{"notes: mine\n": "notes on line 3", "notes: [\n": "config.yaml", "": ""} {
		if err := os.WriteFile(path, []byte("node-id: n1\n---\n"+second), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := resolve(t, "--config", path, "--data", t.TempDir(), "--insecure-any-key")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("with %q: got %v, want %q", second, err, want)
		}
	}
}

func TestEveryNearMissOfAVariableStopsTheNode(t *testing.T) {
	_, f := newConfig()
	known := variablesOf(f)
	for _, name := range known {
		for _, typed := range typos.Of(name) {
			if slices.Contains(known, typed) {
				continue
			}
			t.Run(typed, func(t *testing.T) {
				t.Setenv(typed, "x")
				_, err := resolve(t)
				meant := strings.Replace(name, "HTTPS", "HTTP", 1) // Some mistakes are as near to one as to the other.
				if err == nil || !strings.Contains(err.Error(), typed+" would be ignored: rename it to "+meant) {
					t.Error(err)
				}
			})
		}
	}
}

func TestTheVariablesOfClientsDoNotStopTheNode(t *testing.T) {
	for _, name := range []string{"SPOOLER_API", "SPOOLER_KEY", "SPOOLER_SPOOL", "SPOOLER_QUEUE", "SPOOLRAFT_BINARY", "SPOOLRAFT_IMAGE"} {
		t.Setenv(name, "x")
	}
	if _, err := resolve(t, "--node-id", "n1", "--data", "d", "--insecure-any-key"); err != nil {
		t.Error(err)
	}
}

func TestMisspeltVariables(t *testing.T) {
	for name, misspelt := range map[string]bool{
		"OF_A_LATER_RELEASE": true, "PEER_TLS": false, "SECRET_REDIS": false,
		"SERVICE_HOST": false, "PORT_8080_TCP_ADDR": false, "NODES_SERVICE_PORT_PEER": false, // Kubernetes sets these variables.
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(envPrefix+name, "x")
			c, err := resolve(t, "--node-id", "n1", "--data", "d", "--insecure-any-key")
			if err != nil || slices.Contains(c.Misspelt, envPrefix+name) != misspelt {
				t.Errorf("%v, %v", c.Misspelt, err)
			}
		})
	}
}

func TestDefaults(t *testing.T) {
	c, err := resolve(t, "--node-id", "n1", "--data", "d", "--insecure-any-key")
	if err != nil {
		t.Fatal(err)
	}
	if c.Expect != 1 || c.LogStore != "wal" || c.MaxPayload != 1<<20 || c.AccessLog || c.Quotas != (fsm.Quotas{}) {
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
