package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// inEmptyHome runs the test in an empty directory, which also holds the CLI's saved contexts (its named
// connection settings).
func inEmptyHome(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, dir)
	}
	t.Setenv("SPOOLER_API", "")
	t.Setenv("SPOOLER_KEY", "")
}

// allFiles returns the contents of the files under the working directory.
func allFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// prepares runs "cluster prepare" and checks the exit code and the error message. It returns the existing
// files that the command changed.
func prepares(t *testing.T, line string, code int, stderr string) (changed []string) {
	t.Helper()
	before := allFiles(t)
	if got := runAlone("", strings.Fields("cluster prepare "+line)); got.code != code || !strings.Contains(got.stderr, stderr) {
		t.Fatalf("%s: %+v, want exit code %d and %q", line, got, code, stderr)
	}
	after := allFiles(t)
	if code != exit.Done && !maps.Equal(before, after) {
		t.Errorf("%s failed, but wrote files", line)
	}
	for path := range before {
		if before[path] != after[path] && filepath.Base(path) != ".issued" {
			changed = append(changed, filepath.Base(path))
		}
	}
	slices.Sort(changed)
	return changed
}

func TestPrepareNeverReplacesASecret(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1=10.0.0.1 n2=n2.internal --bootstrap manual --separate-keys", exit.Done, "")
	for _, step := range []struct{ line, changes string }{
		{"prod n1=10.0.0.1 n2=n2.internal", ""},
		{"prod n3=[fd00::3]", "backup.env backup.env cluster.json config.yaml config.yaml contexts.json"},
		{"prod --renew", "tls.crt" + strings.Repeat(" tls.crt", 5)},
		{"prod --renew --host queue.internal", "cluster.json" + strings.Repeat(" tls.crt", 6)},
	} {
		if got := strings.Join(prepares(t, step.line, exit.Done, ""), " "); got != step.changes {
			t.Errorf("%s changed %q, want %q", step.line, got, step.changes)
		}
	}
	files := allFiles(t)
	for _, name := range []string{"keys", "gossip.keys", "sqs.keys", "ca.crt"} {
		if first := files["prod/nodes/n1/"+name]; first == "" || first != files["prod/nodes/n3/"+name] {
			t.Errorf("the added node has another %s", name)
		}
	}
	for path, text := range files {
		if strings.HasPrefix(path, "prod/nodes/") && (strings.Contains(text, files["prod/ca.key"]) || strings.Contains(text, strings.TrimSpace(files["prod/admin.key"]))) {
			t.Errorf("%s contains the CA's key or the admin key", path)
		}
	}
	if config := files["prod/nodes/n3/config.yaml"]; !strings.Contains(config, `"[fd00::3]:7946"`) || !strings.Contains(config, "expect: 3") {
		t.Errorf("the added node has the configuration\n%s", config)
	}
	renewed := certs.New("prod/nodes/n2", "n2")
	if err := renewed.Reload(); err != nil {
		t.Fatal(err)
	}
	if got := renewed.Certificate().Leaf.DNSNames; !slices.Equal(got, []string{"n2", "n2.internal", "queue.internal"}) {
		t.Errorf("the renewed certificate names %q", got)
	}
}

func TestPrepareRejectsMistakes(t *testing.T) {
	inEmptyHome(t)
	for line, want := range map[string]string{
		"prod":                           "no nodes",
		"n1=10.0.0.1 n2=10.0.0.2":        "must be a directory",
		"prod 10.0.0.1":                  "needs a name",
		"prod n1=10.0.0.1,n2=10.0.0.2":   "with spaces",
		"prod n1=10.0.0.1:8443":          "without a port",
		"prod n1=10.0.0.256":             "IP address",
		"prod n1=0.0.0.0":                "IP address",
		"prod ../n1=10.0.0.1":            "node name",
		"prod n1=10.0.0.1 n2=10.0.0.1":   "its own machine",
		"prod n1=10.0.0.1 N1=10.0.0.2":   "already has the address",
		"prod n1=n2 n2=10.0.0.2":         "could act as that node",
		"prod n1 n2 --host n1":           "could act as that node",
		"prod n1 --host https://queue.a": "shared host",
	} {
		prepares(t, line, exit.Usage, want)
	}
	prepares(t, "prod n1 n2", exit.Done, "")
	prepares(t, "prod n1=10.0.0.9", exit.Usage, "already has the address")
	prepares(t, "prod --host queue", exit.Usage, "--renew")
	prepares(t, "prod --bootstrap later", exit.Usage, "auto or manual")
	prepares(t, "prod --remove n3", exit.Usage, "no node")
	prepares(t, "prod --remove n1,n2 n3", exit.Usage, "last node")
	prepares(t, "prod --new-ca now", exit.Usage, "must be")
	prepares(t, "prod --new-ca use", exit.Usage, "begin with")
	prepares(t, "other/prod n1", exit.Usage, "belongs to another cluster")

	if err := os.WriteFile("prod/nodes/n2/gossip.keys", certs.NewMasterKey(), 0o600); err != nil {
		t.Fatal(err)
	}
	prepares(t, "prod n3", exit.Failed, "gossip.keys differs")
	if err := os.Remove("prod/ca.key"); err != nil {
		t.Fatal(err)
	}
	prepares(t, "prod --renew", exit.Failed, "private key is needed")
	prepares(t, "prod --context again", exit.Done, "")
	prepares(t, "prod --bootstrap manual", exit.Done, "an installed node keeps its bootstrap mode")
	if err := os.Remove("prod/cluster.json"); err != nil {
		t.Fatal(err)
	}
	prepares(t, "prod n1 n2", exit.Failed, "does not list the node n1")
}

func TestAContextTrustsItsOwnCA(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1=127.0.0.1", exit.Done, "")
	prepares(t, "other n1=127.0.0.1", exit.Done, "")
	pair, err := tls.LoadX509KeyPair("prod/nodes/n1/tls.crt", "prod/nodes/n1/tls.key")
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(&fake{t: t, replies: []reply{{status: 200, body: `{"keys":[]}`}}})
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	defer server.Close()
	for ca, want := range map[string]int{"prod/ca.crt": exit.Done, "other/ca.crt": exit.Failed} {
		if got := runAlone("", []string{"context", "set", "c", "--api", server.URL, "--key", "secret", "--ca", ca}); got.code != exit.Done {
			t.Fatalf("%+v", got)
		}
		if got := runAlone("", []string{"key", "list", "--context", "c"}); got.code != want {
			t.Errorf("with %s: %+v", ca, got)
		}
	}
}

func TestPrepareWithMissingNodeDirectories(t *testing.T) {
	inEmptyHome(t)
	remove := func(path string) {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	prepares(t, "prod n1 n2 n3", exit.Done, "")
	remove("prod/nodes/n3")
	prepares(t, "prod --renew", exit.Done, "node n3 is missing")
	remove("prod/nodes/n1")
	remove("prod/nodes/n2")
	prepares(t, "prod n4", exit.Usage, "separate cluster")

	// The directory now lists nodes but has no node directories, just as after an interrupted first run. The
	// operator must be able to repeat such a run, so a command that names all the listed nodes succeeds.
	prepares(t, "prod n1 n2", exit.Done, "")
}

func TestPrepareKeepsAnAddressThatTheOperatorChose(t *testing.T) {
	inEmptyHome(t)
	addressAfter := func(line string) string {
		prepares(t, line, exit.Done, "")
		all, err := readContexts()
		if err != nil {
			t.Fatal(err)
		}
		return all.Contexts["prod"].API
	}
	addressAfter("prod n1")
	if got := addressAfter("prod n2"); got != "https://n1:8443,https://n2:8443" {
		t.Errorf("after a node was added, the context has the address %s", got)
	}
	const balancer = "https://queue.internal:8443"
	if got := runAlone("", []string{"context", "set", "prod", "--api", balancer, "--ca", "prod/ca.crt"}); got.code != exit.Done {
		t.Fatalf("%+v", got)
	}
	if got := addressAfter("prod --renew"); got != balancer {
		t.Errorf("after a renewal, the context has the address %s", got)
	}
}

func TestNodesAcceptEachOtherWhileTheCAChanges(t *testing.T) {
	inEmptyHome(t)
	after := func(line string) *certs.Identity {
		prepares(t, line, exit.Done, "")
		id := certs.New("prod/nodes/n1", "n1")
		if err := id.Reload(); err != nil {
			t.Fatal(err)
		}
		return id
	}
	accepts := func(a, b *certs.Identity) bool {
		_, err := b.Certificate().Leaf.Verify(x509.VerifyOptions{Roots: a.Authorities()})
		return err == nil
	}
	first := after("prod n1 --separate-keys")
	before, previous := allFiles(t), first
	for _, step := range []string{"add", "add n2", "use", "add", "use n3", "finish"} {
		next := after("prod --new-ca " + step)
		if !accepts(previous, next) || !accepts(next, previous) {
			t.Errorf("the step %s separates the nodes", step)
		}
		if previous = next; step == "add n2" {
			prepares(t, "prod --new-ca finish", exit.Usage, "old CA")
		}
	}
	if accepts(previous, first) {
		t.Error("the old certificate is still accepted")
	}
	keys := map[string]bool{}
	for _, path := range []string{"prod/ca.key", "prod/nodes/n1/tls.key", "prod/nodes/n1/api/tls.key"} {
		keys[before[path]], keys[allFiles(t)[path]] = true, true
	}
	if len(keys) != 6 {
		t.Errorf("there were %d different keys, want 6", len(keys))
	}
	if err := certs.New("prod/nodes/n1/api", "n1").Reload(); err == nil {
		t.Error("the certificate for clients is also a peer's")
	}
}

func TestPrepareUpdatesOnlyItsOwnSettings(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1 n2 --bootstrap manual --separate-keys", exit.Done, "")
	const required = "node-id: n1\nkeys: keys\n"
	const path, custom = "prod/nodes/n1/config.yaml", "join: [\"all:7946\"]\nexpect: 2\nbootstrap: auto\ntls: ./public\n"
	for before, want := range map[string]string{
		"join: [\"n1:7946\"] # note\nexpect: 1\ntls: .\r\npeer-tls: .": "join: [\"n1:7946\", \"n2:7946\"] # note\nexpect: 2\nbootstrap: manual\ntls: api\r\npeer-tls: .",
		custom: custom,
	} {
		if err := os.WriteFile(path, []byte(required+before), 0o600); err != nil {
			t.Fatal(err)
		}
		if prepares(t, "prod", exit.Done, ""); allFiles(t)[path] != required+want {
			t.Errorf("%q became %q", before, allFiles(t)[path])
		}
	}
}

// withoutSafeguards turns the node n1 into one that 0.10.0 has prepared without flags.
func withoutSafeguards(t *testing.T) {
	t.Helper()
	const node = "prod/nodes/n1/"
	config := strings.NewReplacer("bootstrap: manual\n", "", "tls: api", "tls: .").Replace(allFiles(t)[node+"config.yaml"])
	if err := errors.Join(os.Rename(node+"api", node+".api"), os.WriteFile(node+"config.yaml", []byte(config), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestPreparedNodesHaveSafeguards(t *testing.T) {
	settings := regexp.MustCompile(`(?m)^(bootstrap|tls): .*`)
	for runs, want := range map[string]string{
		"n1":                               "bootstrap: manual, tls: api",
		"n1; n1; n2; --renew --host queue": "bootstrap: manual, tls: api",
		"n1 --bootstrap auto; n2; --renew": "bootstrap: auto, tls: api",
		"n1; --bootstrap auto":             "bootstrap: auto, tls: api",
		"n1; old; n1":                      "bootstrap: manual, tls: .",
		"n1; old; --renew; n2":             "bootstrap: manual, tls: .",
		"n1; old; --renew --separate-keys": "bootstrap: manual, tls: api",
	} {
		t.Run(runs, func(t *testing.T) {
			inEmptyHome(t)
			for line := range strings.SplitSeq(runs, ";") {
				if line == " old" {
					withoutSafeguards(t)
					continue
				}
				prepares(t, "prod "+line, exit.Done, "")
			}
			for path, text := range allFiles(t) {
				node, isConfig := strings.CutSuffix(path, "config.yaml")
				if !isConfig {
					continue
				}
				if got := strings.Join(settings.FindAllString(text, -1), ", "); got != want {
					t.Errorf("%s has %q, want %q", path, got, want)
				}
				if _, err := os.Stat(node + "api"); (err == nil) != strings.HasSuffix(want, "api") {
					t.Errorf("the subdirectory of %s does not fit %q: %v", node, want, err)
				}
			}
		})
	}
}

func TestPrepareAlwaysIssuesAKeyForLoadBalancers(t *testing.T) {
	inEmptyHome(t)
	const node = "prod/nodes/n1/"
	var key string
	prepares(t, "prod n1", exit.Done, "")
	withoutSafeguards(t)
	prepares(t, "prod --separate-keys", exit.Usage, "--renew")
	for _, line := range []string{"--renew", "--new-ca add", "--new-ca use", "--new-ca finish"} {
		prepares(t, "prod "+line, exit.Done, "")
		files := allFiles(t)
		if key = files[node+".api/tls.key"]; key == "" || key == files[node+"tls.key"] || files[node+".api/ca.crt"] != files["prod/ca.crt"] {
			t.Fatalf("after %q, there is no separate key under the cluster's CA", line)
		}
	}
	prepares(t, "prod --renew --separate-keys", exit.Done, "")
	if files := allFiles(t); files[node+"api/tls.key"] != key || files[node+".api/tls.key"] != "" {
		t.Error("the key was not moved to api")
	}
}
