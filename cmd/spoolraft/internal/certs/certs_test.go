package certs

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
)

// Each certificate is valid for its node and the hosts. Reissued certificates have the same CA.
// If a file is broken, the last valid certificate stays in use.
func TestMakeDev(t *testing.T) {
	dir := t.TempDir()
	hosts := []string{"localhost", "127.0.0.1", "n2"}
	if err := MakeDev(dir, []string{"n1", "n2"}, hosts); err != nil {
		t.Fatal(err)
	}
	n1 := New(filepath.Join(dir, "n1"), "n1")
	if err := n1.Reload(); err != nil {
		t.Fatal(err)
	}
	first, keys := n1.Certificate().Leaf, n1.Authorities()
	for _, name := range append(hosts, "n1") {
		if err := first.VerifyHostname(name); err != nil {
			t.Error(err)
		}
	}
	if first.VerifyHostname("n3") == nil {
		t.Error("it is good for another node")
	}
	if err := MakeDev(dir, []string{"n1"}, hosts); err != nil {
		t.Fatal(err)
	}
	if err := n1.Reload(); err != nil {
		t.Fatal(err)
	}
	second := n1.Certificate().Leaf
	if _, err := second.Verify(x509.VerifyOptions{Roots: keys, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil || second.Equal(first) {
		t.Errorf("the second certificate: %v", err)
	}
	for _, name := range []string{CertificateFile, KeyFile, AuthorityFile} {
		path := filepath.Join(dir, "n1", name)
		good, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, good[:len(good)/2], 0o600); err != nil {
			t.Fatal(err)
		}
		if err := n1.Reload(); err == nil || !n1.Certificate().Leaf.Equal(second) {
			t.Errorf("half of %s was taken", name)
		}
		if err := os.WriteFile(path, good, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
