package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// encrypted is a directory of certificates for the nodes and clients of a test.
type encrypted struct {
	t   *testing.T
	dir string
}

func makeCerts(t *testing.T, nodes ...string) *encrypted {
	t.Helper()
	e := &encrypted{t, filepath.Join(t.TempDir(), "certs")}
	e.make(nodes...)
	return e
}

func (e *encrypted) make(nodes ...string) {
	e.t.Helper()
	if r := runCLI(e.t, nil, "cert", "dev", e.dir, "--node", strings.Join(nodes, ",")); r.code != 0 {
		e.t.Fatalf("cert dev: %+v", r)
	}
}

func (e *encrypted) args(m *member, gossipKeys string) []string {
	dir := filepath.Join(e.dir, m.id)
	return []string{"--http=", "--https", m.http, "--tls", dir, "--peer-tls", dir, "--gossip-keys", gossipKeys}
}

func (e *encrypted) gossipKeys() string { return filepath.Join(e.dir, "gossip.keys") }

// client returns an HTTP/2 client that trusts the test's CA and opens a new connection for each
// request.
func (e *encrypted) client() *http.Client {
	e.t.Helper()
	pem, err := os.ReadFile(filepath.Join(e.dir, "ca.crt"))
	if err != nil {
		e.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	e.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Timeout: waitLimit, Transport: transport}
}

// serial returns the serial number of the certificate that a node presents to a new client.
func (e *encrypted) serial(m *member) string {
	res, err := e.client().Get("https://" + m.http + "/readyz")
	if err != nil {
		return err.Error()
	}
	res.Body.Close()
	return fmt.Sprintf("HTTP/%d %v", res.ProtoMajor, res.TLS.PeerCertificates[0].SerialNumber)
}

// TestEncryptedCluster runs three nodes with encryption on all ports, and replaces their
// certificates and gossip keys while they run. A fourth node has a certificate from an
// untrusted CA.
func TestEncryptedCluster(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	e, stranger := makeCerts(t, "n1", "n2", "n3"), makeCerts(t, "n4")
	members, foreign := newMembers(t), newMember(t, "n4")
	foreign.join = members[0].join
	for _, m := range members {
		m.start(e.args(m, e.gossipKeys())...)
	}
	cli := func(m *member) []string {
		return []string{"SPOOLER_API=https://" + m.http, "SPOOLER_KEY=any", "SSL_CERT_FILE=" + filepath.Join(e.dir, "ca.crt")}
	}
	if r := runCLI(t, cli(members[0]), "cluster", "status", "--wait", "1m"); r.code != 0 || !strings.Contains(r.stdout, "3 of 3 voters are well") {
		t.Fatalf("status: %+v", r)
	}
	if r := runCLI(t, cli(members[0]), "queue", "create", "orders", "--dedup-window", "1h"); r.code != 0 {
		t.Fatalf("create: %+v", r)
	}
	sendEverywhere := func(key string) {
		t.Helper()
		for i, m := range members {
			r := runCLI(t, cli(m), "send", "orders", "x", "--dedup-key", key)
			if r.code != 0 || (i > 0) != strings.Contains(r.stdout, "already there") {
				t.Errorf("send at %s: %+v", m.id, r)
			}
		}
	}
	sendEverywhere("k1")

	t.Log("who has no certificate of the cluster's gets nowhere")
	if a, err := callURL(t.Context(), "http://"+members[0].http, http.MethodGet, "/healthz", ""); err == nil && a.status == http.StatusOK {
		t.Error("the API answers without encryption")
	}
	foreign.start(stranger.args(foreign, e.gossipKeys())...)
	await.UntilState(t, "the stranger is refused", func() (bool, string) {
		for _, m := range members {
			if strings.Contains(m.proc.stderr.String(), "rejected a connection to the peer port") {
				return true, ""
			}
		}
		return false, tail(foreign.proc.stderr.String())
	})
	if r := runCLI(t, cli(members[0]), "cluster", "status"); strings.Contains(r.stdout, "n4") {
		t.Errorf("the stranger is in the cluster: %s", r.stdout)
	}
	foreign.proc.Kill()

	t.Log("certificates are replaced while the nodes run")
	before := e.serial(members[0])
	if !strings.HasPrefix(before, "HTTP/2 ") {
		t.Errorf("the client got %s", before)
	}
	e.make("n1", "n2", "n3")
	for _, m := range members {
		await.UntilState(t, m.id+" has read the new certificate", func() (bool, string) {
			return strings.Count(m.proc.stderr.String(), "reloaded a changed file") >= 2, "" // once for the API and once for peers
		})
	}
	if now := e.serial(members[0]); now == before {
		t.Errorf("the client still gets %s", now)
	}
	members[1].proc.Kill() // Restart a node, so that its peer connections are made again with the new certificates.
	members[1].start(e.args(members[1], e.gossipKeys())...)
	if r := runCLI(t, cli(members[0]), "cluster", "status", "--wait", "1m"); r.code != 0 {
		t.Fatalf("status: %+v", r)
	}
	sendEverywhere("k2")
}
