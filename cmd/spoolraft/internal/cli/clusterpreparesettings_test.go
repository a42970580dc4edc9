package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

const settingsPath = "prod/settings.yaml"

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func appendToFile(t *testing.T, path, text string) {
	t.Helper()
	putFile(t, path, allFiles(t)[path]+text)
}

// settingsOf returns the settings with which a node of the Compose files starts.
func settingsOf(t *testing.T, node string) *settings.Config {
	t.Helper()
	text, err := textfile.Read("prod/compose/" + node + "/private/node/config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	config, err := settings.FromFiles(text)
	if err != nil {
		t.Fatalf("%v\n%s", err, text.Data)
	}
	return config
}

func TestEveryNodeGetsTheClustersSettings(t *testing.T) {
	inEmptyHome(t)
	t.Setenv("SPOOLRAFT_MAX_PAYLOAD", "invalid") // The operator's environment is not that of the nodes.
	putFile(t, settingsPath, "max-payload: 5\n")
	prepares(t, "prod n1=10.0.0.1 n2=10.0.0.2 --compose s:1", exit.Done, "")
	for text, want := range map[string]int{
		"max-payload: 2000": 2000,
		"\ufeff---\r\nmax-payload: 03000 # bytes\r\ntrusted-proxies:\r\n- 10.0.0.9\r\n": 3000,
		`{"max-payload": "4000"}`:                         4000,
		"  max-connections: &n 5000\n  max-payload: *n\n": 5000,
		"": 1 << 20,
	} {
		putFile(t, settingsPath, text)
		prepares(t, "prod --remove n2", exit.Done, "")
		prepares(t, "prod n2=10.0.0.3", exit.Done, "")
		for _, node := range []string{"n1", "n2"} {
			if got := settingsOf(t, node).MaxPayload; got != want {
				t.Errorf("with %q, %s accepts %d bytes", text, node, got)
			}
		}
		if changed := prepares(t, "prod", exit.Done, ""); len(changed) > 0 {
			t.Errorf("with %q, a repeat changed %q", text, changed)
		}
	}
}

func TestPrepareRejectsSettingsThatWouldNotWork(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1=10.0.0.1 n2=10.0.0.2", exit.Done, "")
	const own = "prod/nodes/n2/config.yaml"
	prepared := allFiles(t)[own]
	for text, want := range map[string]string{
		"max-payload: 4MiB":                      `max-payload is "4MiB"`,
		"max-payload: 0":                         "must be 1 to",
		"max-paylod: 1":                          "there is no setting",
		"max-payload 1":                          "",
		"trusted-proxies: [proxy]":               "--trusted-proxies",
		"insecure-any-key: true":                 "contradict",
		"upgrade: auto":                          "in the environment",
		"data: /srv/data":                        "the systemd unit sets",
		"queues: missing":                        "queue files",
		"---\nlog-level: warn\n---\npprof: true": "--- line",
	} {
		putFile(t, settingsPath, text)
		prepares(t, "prod --renew", exit.Usage, want)
		putFile(t, settingsPath, "")
		putFile(t, own, prepared+text)
		prepares(t, "prod --renew", exit.Usage, want)
		putFile(t, own, prepared)
	}
	putFile(t, settingsPath, "\npeer: ':7001'")
	prepares(t, "prod", exit.Usage, "settings.yaml:2: each node has its own peer")
	putFile(t, settingsPath, "max-payload: 1")
	putFile(t, own, prepared+"max-payload: 2")
	prepares(t, "prod", exit.Usage, "keep only one")
	putFile(t, own, strings.Replace(prepared, ":7000", ":7001", 1))
	prepares(t, "prod --compose s:1", exit.Usage, "the Compose file sets it")
}

// A directory of 0.10.0 has its settings in each node's file.
func TestNewNodesGetWhatAllOthersHave(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1=10.0.0.1 n2=10.0.0.2 --compose s:1", exit.Done, "")
	if err := os.Remove(settingsPath); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"n1", "n2"} {
		appendToFile(t, "prod/nodes/"+node+"/config.yaml", "trusted-proxies:\n  - 10.0.0.8\n  - 10.0.0.9\nqueues: queues.d\nmax-payload: 2000")
		putFile(t, "prod/nodes/"+node+"/queues.d/orders.yaml", "maxRetries: 3")
		putFile(t, "prod/compose/"+node+"/compose.override.yaml", "services: {}")
	}
	appendToFile(t, "prod/nodes/n1/config.yaml", "\npprof: true")
	appendToFile(t, "prod/nodes/n1/backup.env", "BACKUP_TO=s3:backups\n")
	putFile(t, "prod/nodes/n1/rclone.conf", "[s3]")
	prepares(t, "prod n3=10.0.0.3", exit.Done, "differ between the other nodes: pprof, rclone.conf\n")
	files := allFiles(t)
	for _, node := range []string{"n1", "n2", "n3"} {
		got := settingsOf(t, node)
		if got.MaxPayload != 2000 || !slices.Equal(got.TrustedProxies, []string{"10.0.0.8", "10.0.0.9"}) || got.Pprof != (node == "n1") {
			t.Errorf("%s has the settings %+v", node, got)
		}
		if files["prod/compose/"+node+"/compose.override.yaml"] == "" || files["prod/compose/"+node+"/private/node/queues.d/orders.yaml"] == "" {
			t.Errorf("%s lacks a file that the others have", node)
		}
	}
	if !strings.Contains(files[settingsPath], "\nmax-payload: 2000\n") || strings.Contains(files["prod/nodes/n3/backup.env"], "BACKUP_TO") {
		t.Errorf("the cluster has the settings\n%s\nand n3 the variables\n%s", files[settingsPath], files["prod/nodes/n3/backup.env"])
	}
}

func TestNoneUndoesAComposeDirectory(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1=10.0.0.1 --compose s:1 --compose-data /a --compose-backups /b", exit.Done, "")
	prepares(t, "prod --compose-data none --compose-backups none", exit.Done, "a node starts empty")
	prepares(t, "prod", exit.Done, "")
	if file := composeFileOf(t, "n1"); len(file.Services) != 1 || len(file.Volumes) != 1 {
		t.Errorf("the file is %+v", file)
	}
}

func TestPrepareRemembersItsContext(t *testing.T) {
	inEmptyHome(t)
	prepares(t, "prod n1", exit.Done, "")
	prepares(t, "other/prod n1 --context staging", exit.Done, "")
	prepares(t, "other/prod", exit.Done, "")
}
