package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"
)

// These are the file names in a certificate directory. They match those of Kubernetes and
// cert-manager.
const (
	CertificateFile = "tls.crt" // includes any intermediate certificates
	KeyFile         = "tls.key"
	AuthorityFile   = "ca.crt"
)

// Identity holds the certificate in a directory. For peer TLS, it also holds the CAs that
// verify other nodes. It is safe for concurrent use.
type Identity struct {
	dir  string
	node string
	now  atomic.Pointer[identity]
}

type identity struct {
	certificate *tls.Certificate
	authorities *x509.CertPool // nil for an API certificate, which clients verify with their own CAs
	unread      error          // set if some certificates in the CA file could not be parsed
	unfit       bool           // whether the certificate would fail verification
}

// New returns an Identity for a directory. Call Reload before you use it. If node is set, the
// certificate authenticates that node to its peers. Otherwise it is the API server's
// certificate.
func New(dir, node string) *Identity { return &Identity{dir: dir, node: node} }

// Files returns the paths that Reload reads.
func (i *Identity) Files() []string {
	files := []string{filepath.Join(i.dir, CertificateFile), filepath.Join(i.dir, KeyFile)}
	if i.node != "" {
		files = append(files, filepath.Join(i.dir, AuthorityFile))
	}
	return files
}

// Reload reads the files again. If a file is invalid or the certificate would fail
// verification, it returns an error and keeps the previous certificate. However, it accepts a
// certificate that would fail verification if lenient is set or the previous one would fail
// too. In that case, it returns a warning.
func (i *Identity) Reload(lenient bool) (warning string, err error) {
	next, err := i.read()
	if err != nil {
		return "", fmt.Errorf("the certificate in %s cannot be used: %w", i.dir, err)
	}
	if err := next.check(i.node); err != nil {
		err = fmt.Errorf("the certificate in %s would fail verification: %w", i.dir, err)
		if before := i.now.Load(); !lenient && (before == nil || !before.unfit) {
			return "", err
		}
		next.unfit, warning = true, err.Error()
	}
	i.now.Store(next)
	return warning, nil
}

func (i *Identity) read() (*identity, error) {
	files := i.Files()
	pair, err := readPair(files[0], files[1])
	if err != nil {
		return nil, err
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("it expired at %s", pair.Leaf.NotAfter.Format(time.RFC3339))
	}
	next := &identity{certificate: pair}
	if i.node != "" {
		next.authorities, next.unread, err = readAuthorities(files[2])
	}
	return next, err
}

// check verifies the certificate in the same way as a client or peer would.
func (i *identity) check(node string) error {
	leaf := i.certificate.Leaf
	intermediates := x509.NewCertPool()
	for _, der := range i.certificate.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			intermediates.AddCert(c)
		}
	}
	as := func(usage x509.ExtKeyUsage, roots *x509.CertPool) error {
		_, err := leaf.Verify(x509.VerifyOptions{DNSName: node, Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}
	if node == "" {
		if len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 {
			return errors.New("it names no host. Issue it with the hosts that clients connect to as subject alternative names")
		}
		itself := x509.NewCertPool() // The clients' trusted CAs are unknown here, so trust the certificate itself.
		itself.AddCert(leaf)
		return as(x509.ExtKeyUsageServerAuth, itself)
	}
	if i.unread != nil {
		return i.unread
	}
	if err := as(x509.ExtKeyUsageServerAuth, i.authorities); err != nil {
		return fmt.Errorf("as the server certificate of node %s: %w", node, err)
	}
	if err := as(x509.ExtKeyUsageClientAuth, i.authorities); err != nil {
		return fmt.Errorf("as the client certificate of node %s: %w", node, err)
	}
	return nil
}

// Certificate returns the certificate with its key.
func (i *Identity) Certificate() *tls.Certificate { return i.now.Load().certificate }

// Authorities returns the CAs that verify peer certificates.
func (i *Identity) Authorities() *x509.CertPool { return i.now.Load().authorities }

// ExpiresAt returns when the certificate expires.
func (i *Identity) ExpiresAt() time.Time { return i.Certificate().Leaf.NotAfter }

// Server returns the TLS configuration for the API server.
func (i *Identity) Server() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return i.Certificate(), nil },
	}
}
