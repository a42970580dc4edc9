package certs

import (
	"crypto/rand"
	"crypto/x509"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// signedAs returns a certificate with the given name and remaining life. Without an issuer, it is a root.
func signedAs(t *testing.T, name string, life time.Duration, issuer *Authority) *Authority {
	t.Helper()
	key, _, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	template := newTemplate(name, life)
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	if issuer == nil {
		issuer = &Authority{certificate: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, key.Public(), issuer.key)
	if err != nil {
		t.Fatal(err)
	}
	chain := slices.Concat(encodeCertificate(der), issuer.Trusted)
	return &Authority{chain, chain, ParseBundle(chain)[0], key}
}

func mustIssue(t *testing.T, ca *Authority, dir string) Bundle {
	t.Helper()
	if err := ca.Issue(dir, "", []string{"queue"}); err != nil {
		t.Fatal(err)
	}
	return BundleIn(filepath.Join(dir, CertificateFile))
}

func TestAClientNeedsOnlyTheRoot(t *testing.T) {
	root := signedAs(t, "root", year, nil)
	ca := root
	for depth, name := range []string{"a", "b", "c", "d"} {
		chain := mustIssue(t, ca, t.TempDir())
		if _, err := chain[0].Verify(x509.VerifyOptions{Roots: poolOf(root.certificate), Intermediates: poolOf(chain...)}); err != nil || len(chain) != depth+1 {
			t.Errorf("below %d intermediates, tls.crt has %d certificates: %v", depth, len(chain), err)
		}
		ca = signedAs(t, name, year, ca)
	}
}

func TestOutsideCertificatesAreRecognized(t *testing.T) {
	ours, other, dir := signedAs(t, "ours", year, nil), signedAs(t, "other", year, nil), t.TempDir()
	for name, test := range map[string]struct {
		certificate []byte
		outside     bool
	}{
		"none":                     {nil, false},
		"issued":                   {mustIssue(t, ours, dir).PEM(), false},
		"issued by an earlier CA":  {mustIssue(t, other, dir).PEM(), false},
		"our name from another CA": {signedAs(t, apiName, year, other).Trusted, true},
		"another name from our CA": {signedAs(t, "queue.example.com", year, ours).Trusted, true},
	} {
		if write(t, dir, CertificateFile, test.certificate); IsOutside(dir, "", Bundle{ours.certificate}) != test.outside {
			t.Errorf("%s: want outside to be %v", name, test.outside)
		}
	}
}

func TestMakeDevKeepsOutsideCertificates(t *testing.T) {
	other := signedAs(t, "other", year, nil)
	withCA, withNode := t.TempDir(), t.TempDir()
	write(t, withCA, AuthorityFile, other.Trusted)
	mustIssue(t, other, filepath.Join(withNode, "n1"))
	for _, dir := range []string{withCA, withNode} {
		if MakeDev(dir, []string{"n1"}, nil) == nil {
			t.Errorf("a certificate in %s was replaced", dir)
		}
	}
}

func TestABrokenChainDoesNotReplaceAWholeOne(t *testing.T) {
	root, dir := signedAs(t, "root", year, nil), t.TempDir()
	for name, damage := range map[string]func(whole []byte){
		"truncated": func(whole []byte) { write(t, dir, CertificateFile, whole[:len(whole)-100]) },
		"expired":   func([]byte) { mustIssue(t, signedAs(t, "middle", -time.Minute, root), dir) },
	} {
		whole, running := mustIssue(t, signedAs(t, "middle", year, root), dir), New(dir, "")
		if err := running.Reload(); err != nil {
			t.Fatal(err)
		}
		damage(whole.PEM())
		if err := running.Reload(); err == nil {
			t.Errorf("%s: the chain was loaded", name)
		}
		if err := New(dir, "").Reload(); err != nil {
			t.Errorf("%s: the node cannot start: %v", name, err)
		}
	}
}
