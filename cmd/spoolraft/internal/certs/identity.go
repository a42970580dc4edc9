package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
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

// Identity holds the certificate and private key that were loaded from a directory. For peer TLS, it also
// holds the CAs that verify other nodes. It is safe for concurrent use.
type Identity struct {
	dir    string
	keyDir string // the directory of the private key; usually the same as dir
	node   string
	now    atomic.Pointer[identity]
}

type identity struct {
	certificate   *tls.Certificate
	intermediates Bundle
	chain         Bundle
	truncated     bool           // whether tls.crt has a certificate that cannot be parsed
	authorities   *x509.CertPool // the trusted CAs; nil for the HTTP API's certificate, which clients verify with their own CAs
	unread        error          // set if some certificates in the CA file could not be parsed
}

// New returns an Identity for a directory. Call Reload before you use it. If node is set, the
// certificate authenticates that node to its peers. Otherwise it is the API server's
// certificate.
func New(dir, node string) *Identity { return NewApart(dir, dir, node) }

// NewApart is like [New], but reads the private key from keyDir and only the certificates from dir.
func NewApart(dir, keyDir, node string) *Identity {
	return &Identity{dir: dir, keyDir: keyDir, node: node}
}

// Files returns the paths that [Identity.Reload] reads. For an API certificate, the CA file is optional.
// If it exists, [Identity.FirstToExpire] takes the CA into account.
func (i *Identity) Files() []string {
	return []string{filepath.Join(i.dir, CertificateFile), filepath.Join(i.keyDir, KeyFile), filepath.Join(i.dir, AuthorityFile)}
}

// Reload reads the files again. If a file is invalid or the certificate would fail verification, Reload returns
// an error and keeps the previous certificate. It may still take the new CAs.
func (i *Identity) Reload() error {
	next, err := i.read()
	if err != nil {
		i.reloadAuthorities()
		return fmt.Errorf("the certificate in %s cannot be used: %w", i.dir, err)
	}
	if err := next.check(i.node); err != nil {
		return fmt.Errorf("the certificate in %s would fail verification: %w", i.dir, err)
	}
	if before := i.now.Load(); before != nil && !before.hasBrokenChain() && next.hasBrokenChain() {
		return fmt.Errorf("the certificate in %s cannot be used: an intermediate in %s is incomplete or has expired", i.dir, CertificateFile)
	}
	i.now.Store(next)
	return nil
}

// reloadAuthorities trusts the CAs on disk if they accept the current certificate. A pod gets a new key only when it
// restarts, but must trust the pods that restart before it.
func (i *Identity) reloadAuthorities() {
	current := i.now.Load()
	authorities, unread, err := readAuthorities(filepath.Join(i.dir, AuthorityFile))
	if current == nil || i.node == "" || err != nil {
		return
	}
	next := *current
	if next.authorities, next.unread = poolOf(authorities...), unread; next.check(i.node) == nil {
		i.now.Store(&next)
	}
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
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			next.intermediates = append(next.intermediates, c)
		}
	}
	authorities, unread, err := readAuthorities(files[2])
	if i.node != "" {
		if err != nil {
			return nil, err
		}
		next.authorities, next.unread = poolOf(authorities...), unread
	}
	next.chain = chainOf(pair.Leaf, next.intermediates, authorities)
	text, err := readPEM(files[0])
	next.truncated = bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----")) > len(ParseBundle(text))
	return next, err
}

// hasBrokenChain reports whether an intermediate in tls.crt is damaged or has expired. Some clients find another
// path to their root, so that does not keep a node from starting.
func (i *identity) hasBrokenChain() bool {
	hasExpired := func(c *x509.Certificate) bool { return time.Now().After(c.NotAfter) }
	return i.truncated || slices.ContainsFunc(i.chain.Where(i.intermediates.Has), hasExpired)
}

func poolOf(certificates ...*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// check verifies the certificate in the same way as a client or peer would.
func (i *identity) check(node string) error {
	leaf, intermediates := i.certificate.Leaf, poolOf(i.intermediates...)
	as := func(usage x509.ExtKeyUsage, roots *x509.CertPool) error {
		_, err := leaf.Verify(x509.VerifyOptions{DNSName: node, Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}
	if node == "" {
		if len(leaf.DNSNames)+len(leaf.IPAddresses) == 0 {
			return errors.New("it names no host. Issue it with the hosts that clients connect to as subject alternative names")
		}
		// The clients' trusted CAs are unknown here, so trust the certificate itself.
		return as(x509.ExtKeyUsageServerAuth, poolOf(leaf))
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

// FirstToExpire returns the certificate of the chain that expires first. It may be an
// intermediate or a CA.
func (i *Identity) FirstToExpire() *x509.Certificate { return i.Chain().firstToExpire() }

// Chain returns the certificate, its intermediates and, if ca.crt has it, its CA.
func (i *Identity) Chain() Bundle { return i.now.Load().chain }

// Truncated reports whether tls.crt has an intermediate that cannot be parsed.
func (i *Identity) Truncated() bool { return i.now.Load().truncated }

// Server returns the TLS configuration for the API server.
func (i *Identity) Server() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return i.Certificate(), nil },
	}
}
