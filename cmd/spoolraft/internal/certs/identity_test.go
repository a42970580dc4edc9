package certs

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// issueFor issues a certificate for the node n1. It builds a valid template and passes it to the callback
// differ, which may modify the template.
func issueFor(t *testing.T, ca *Authority, dir string, differ func(*x509.Certificate)) {
	t.Helper()
	key, keyPEM, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	template := newTemplate("n1", year)
	template.DNSNames = []string{"n1", "n1.internal"}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	differ(template)
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, key.Public(), ca.key)
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir, KeyFile, keyPEM)
	write(t, dir, CertificateFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func write(t *testing.T, dir, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func newAuthority(t *testing.T) *Authority {
	t.Helper()
	ca, err := CreateAuthority(t.TempDir(), "test")
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// Reload rejects a certificate that would fail verification, gives the reason, and keeps the previous certificate.
func TestUnfitCertificates(t *testing.T) {
	ca, stranger := newAuthority(t), newAuthority(t)
	for name, test := range map[string]struct {
		by            *Authority
		differ        func(*x509.Certificate)
		peer, clients string // the expected errors when the certificate is used between nodes and for the API; empty if it is valid
	}{
		"good":              {ca, func(*x509.Certificate) {}, "", ""},
		"of another node":   {ca, func(c *x509.Certificate) { c.DNSNames = []string{"n2"} }, "valid for n2, not n1", ""},
		"for servers alone": {ca, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }, "as the client certificate", ""},
		"for clients alone": {ca, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }, "as the server certificate", "usage"},
		"without names":     {ca, func(c *x509.Certificate) { c.DNSNames = nil }, "Common Name", "names no host"},
		"of a stranger":     {stranger, func(*x509.Certificate) {}, "unknown authority", ""},
		"of tomorrow":       {ca, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(24 * time.Hour) }, "not yet valid", "not yet valid"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			write(t, dir, AuthorityFile, ca.Trusted)
			for node, want := range map[string]string{"n1": test.peer, "": test.clients} {
				issueFor(t, ca, dir, func(*x509.Certificate) {})
				i := New(dir, node)
				if err := i.Reload(); err != nil {
					t.Fatal(err)
				}
				before := i.Certificate()
				issueFor(t, test.by, dir, test.differ)
				err := i.Reload()
				if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || (i.Certificate() == before) != (want != "") {
					t.Errorf("for node %q: %v, want %q", node, err, want)
				}
				if err := New(dir, node).Reload(); (err == nil) != (want == "") {
					t.Errorf("at the start of node %q: %v, want %q", node, err, want)
				}
			}
		})
	}
}

// TestConcatenatedCAFiles covers the ways in which users concatenate and save CA files.
func TestConcatenatedCAFiles(t *testing.T) {
	ca, next := newAuthority(t), newAuthority(t)
	old, now := string(bytes.TrimSpace(ca.Trusted)), string(next.Trusted)
	for name, test := range map[string]struct {
		file string
		ok   bool
	}{
		"two":                         {old + "\n" + now, true},
		"without a line end between":  {old + now, true},
		"with byte-order marks":       {"\ufeff" + old + "\r\n\ufeff" + now, true},
		"with a mark and no line end": {old + "\ufeff" + now, true},
		"half of the second":          {old + "\n" + now[:len(now)/2], false},
		"a second that is none":       {old + "\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", false},
	} {
		dir := t.TempDir()
		write(t, dir, AuthorityFile, []byte(test.file))
		issueFor(t, ca, dir, func(*x509.Certificate) {})
		if err := New(dir, "n1").Reload(); (err == nil) != test.ok {
			t.Errorf("%s: %v", name, err)
		}
		issueFor(t, next, dir, func(*x509.Certificate) {})
		if err := New(dir, "n1").Reload(); (err == nil) != test.ok {
			t.Errorf("%s, by the second: %v", name, err)
		}
	}
}

// A pod sees new certificates long before its new key.
func TestNewCAsAreTrustedWithoutTheNewKey(t *testing.T) {
	old, next, dir, keyDir := newAuthority(t), newAuthority(t), t.TempDir(), t.TempDir()
	issueFor(t, old, dir, func(*x509.Certificate) {})
	write(t, dir, AuthorityFile, old.Trusted)
	if err := os.Rename(filepath.Join(dir, KeyFile), filepath.Join(keyDir, KeyFile)); err != nil {
		t.Fatal(err)
	}
	identity := NewApart(dir, keyDir, "n1")
	if err := identity.Reload(); err != nil {
		t.Fatal(err)
	}
	issueFor(t, next, dir, func(*x509.Certificate) {})
	// The second file would make the node reject the peers that have not restarted either.
	for _, trusted := range [][]byte{slices.Concat(next.Trusted, old.Trusted), next.Trusted} {
		write(t, dir, AuthorityFile, trusted)
		if err := identity.Reload(); err == nil || !identity.Authorities().Equal(poolOf(old.certificate, next.certificate)) {
			t.Errorf("the node does not trust both CAs, or does not report its key: %v", err)
		}
	}
}
