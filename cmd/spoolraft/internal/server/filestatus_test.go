package server

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

// TestFileStatus changes the key files of three nodes, and checks the warnings and metrics after each
// change.
func TestFileStatus(t *testing.T) {
	dir := t.TempDir()
	write := func(node, flag, text string) string {
		path := filepath.Join(dir, node+flag)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	master := func(letter string) string {
		return base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))) + "\n"
	}
	const keys = "first-secret-key-1 scopes=admin name=ops\nsecond-secret-key-2 spools=a,b\n"
	var nodes []*fileStatus
	for _, node := range []string{"n1", "n2", "n3"} {
		config := Config{settings.Config{NodeID: node, Security: settings.Security{Keys: write(node, flagKeys, keys), SQSKeys: write(node, flagSQSKeys, master("a")+master("b"))}}}
		secrets, err := config.openSecrets()
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, newFileStatus(node, secrets, loadLastBackup(t.TempDir(), slog.Default())))
	}
	isSet := func(v *prometheus.GaugeVec, flag string) bool {
		var m dto.Metric
		return v.WithLabelValues(flag).Write(&m) == nil && m.GetGauge().GetValue() == 1
	}
	want := func(warning, metrics string) {
		t.Helper()
		notes := make(map[string]string)
		// A note is the file status that a node shares with the others. Round one updates every note, and round
		// two lets each node see them all.
		for range 2 {
			for _, n := range nodes {
				for _, f := range n.secrets.files {
					f.reloadIfChanged(slog.New(slog.DiscardHandler))
				}
				n.update(notes)
				notes[n.node] = n.note()
			}
		}
		got := strings.Join(fileWarnings(notes).Warnings, "\n")
		if !strings.Contains(got, warning) || strings.Contains(got, "\n") || (got == "") != (warning == "") || strings.Contains(fmt.Sprint(notes), "secret-key") {
			t.Errorf("the warnings are %q, want only %q", got, warning)
		}
		var set []string
		for _, flag := range []string{flagKeys, flagGossipKeys, flagSQSKeys} {
			if isSet(nodes[0].rejected, flag) {
				set = append(set, "rejected "+flag)
			}
			if isSet(nodes[0].differs, flag) {
				set = append(set, "differs "+flag)
			}
		}
		if got := strings.Join(set, ", "); got != metrics {
			t.Errorf("the metrics of n1 say %q, want %q", got, metrics)
		}
	}
	want("", "")
	write("n2", flagKeys, fmt.Sprintf("# A comment.\nsecond-secret-key-2 spools=b,a\r\nsha256:%x scopes=admin", sha256.Sum256([]byte("first-secret-key-1"))))
	write("n2", flagSQSKeys, master("b")+master("a"))
	want("", "")

	write("n1", flagKeys, "third-secret-key-3 scope=send\n")
	want("n1 rejected a change to --keys", "rejected keys")
	want("line 1: word 2 must be", "rejected keys")
	write("n1", flagKeys, strings.Replace(keys, "admin", "read", 1))
	want("the keys in --keys differ between nodes (n1 versus n2, n3)", "differs keys")
	write("n1", flagKeys, keys)
	write("n3", flagSQSKeys, master("a"))
	want("the keys in --sqs-keys differ between nodes (n1, n2 versus n3)", "differs sqs-keys")
	write("n3", flagSQSKeys, master("a")+master("b"))
	want("", "")
}

func TestWhenTheStatusWarnsOfExpiry(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		age, left time.Duration
		want      string
		urgency   urgency
	}{
		{300 * day, 15 * day, "", notDue}, {300 * day, 13 * day, "expires", due}, {300 * day, 3 * day, "expires", overdue}, {300 * day, -time.Hour, "expired", overdue},
		{0, day, "", notDue}, {16 * time.Hour, 8 * time.Hour, "", notDue}, {20 * time.Hour, 4 * time.Hour, "expires", due}, {23 * time.Hour, time.Hour, "expires", overdue},
	} {
		c := &x509.Certificate{NotBefore: time.Now().Add(-test.age), NotAfter: time.Now().Add(test.left)}
		text := describeExpiry(c)
		if got, _, _ := strings.Cut(text, " "); got != test.want || urgencyOf(c) != test.urgency {
			t.Errorf("%+v: %q", test, text)
		}
	}
}
