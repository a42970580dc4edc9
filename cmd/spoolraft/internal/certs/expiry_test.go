package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"testing"
	"time"
)

// The reported expiry is the earliest in the chain, including the intermediates and the CA. Certificates
// outside the chain do not count.
func TestExpiryOfTheChain(t *testing.T) {
	keys := make(map[string]*ecdsa.PrivateKey)
	for _, name := range []string{"n1", "middle", "root", "other"} {
		keys[name], _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	now := time.Now().Truncate(time.Second)
	issue := func(name, by string, days int) []byte {
		template := newTemplate(name, year)
		template.NotAfter = now.Add(time.Duration(days) * 24 * time.Hour)
		template.DNSNames, template.BasicConstraintsValid, template.IsCA = []string{name}, true, name != "n1"
		template.KeyUsage |= x509.KeyUsageCertSign
		der, err := x509.CreateCertificate(rand.Reader, template, newTemplate(by, year), keys[name].Public(), keys[by])
		if err != nil {
			t.Fatal(err)
		}
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	key, err := x509.MarshalPKCS8PrivateKey(keys["n1"])
	if err != nil {
		t.Fatal(err)
	}
	middle, root := issue("middle", "root", 200), issue("root", "root", 300)
	for name, test := range map[string]struct {
		intermediates, authorities []byte
		days                       int
	}{
		"leaf":                     {middle, root, 90},
		"intermediate":             {issue("middle", "root", 2), root, 2},
		"CA":                       {middle, issue("root", "root", 3), 3},
		"intermediate in CA file":  {nil, issue("middle", "root", 4), 4},
		"unrelated CA":             {middle, slices.Concat(issue("other", "other", 5), root), 90},
		"CA and its renewal":       {middle, slices.Concat(issue("root", "root", 6), issue("root", "root", 60)), 60},
		"signed by each other":     {slices.Concat(middle, issue("root", "middle", 7)), root, 90},
		"API, without the CA file": {issue("middle", "root", 8), nil, 8},
	} {
		dir := t.TempDir()
		write(t, dir, KeyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
		write(t, dir, CertificateFile, slices.Concat(issue("n1", "middle", 90), test.intermediates))
		nodes := []string{""}
		if test.authorities != nil {
			write(t, dir, AuthorityFile, test.authorities)
			nodes = append(nodes, "n1")
		}
		for _, node := range nodes {
			identity := New(dir, node)
			if err := identity.Reload(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if got := identity.FirstToExpire().NotAfter.Sub(now) / (24 * time.Hour); int(got) != test.days {
				t.Errorf("%s, node %q: the chain expires in %d days, want %d", name, node, got, test.days)
			}
		}
	}
}
