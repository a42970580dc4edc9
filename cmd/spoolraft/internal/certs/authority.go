package certs

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"

	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

const (
	// AuthorityKeyFile is the name of the file with a CA's private key.
	AuthorityKeyFile = "ca.key"
	// GossipKeysFile is the name of the file with the gossip encryption keys.
	GossipKeysFile = "gossip.keys"

	year      = 365 * 24 * time.Hour
	clockSkew = time.Hour // how long before its creation a certificate becomes valid
	leafUsage = x509.KeyUsageDigitalSignature
	apiName   = "spoolraft API" // deploy/install.sh recognizes it.
)

// Authority is a certificate authority (CA) with its private key.
type Authority struct {
	// Trusted is the content of ca.crt: the CA's certificate, and any others that follow it.
	Trusted []byte
	// ForPeers is the content of ca.crt beside a peer certificate. It starts as Trusted.
	ForPeers []byte

	certificate *x509.Certificate
	key         any
}

// OpenAuthority loads the CA in a directory.
func OpenAuthority(dir string) (*Authority, error) {
	certPath, keyPath := filepath.Join(dir, AuthorityFile), filepath.Join(dir, AuthorityKeyFile)
	pair, err := readPair(certPath, keyPath)
	if err != nil {
		return nil, fmt.Errorf("%s and %s are not a CA's certificate and its key: %w", certPath, keyPath, err)
	}
	switch ca := pair.Leaf; {
	case !ca.IsCA:
		return nil, fmt.Errorf("the first certificate in %s is not a CA's", certPath)
	case time.Now().After(ca.NotAfter):
		return nil, fmt.Errorf("the CA in %s expired at %s", certPath, ca.NotAfter.Format(time.RFC3339))
	}
	trusted, err := ReadTrusted(certPath)
	return &Authority{trusted, trusted, pair.Leaf, pair.PrivateKey}, err
}

// ReadTrusted returns the certificates in a file as PEM. It leaves out everything else, such as
// a private key.
func ReadTrusted(path string) (certificates []byte, err error) {
	data, err := textfile.ReadASCII(path)
	if err != nil {
		return nil, err
	}
	return TrustedIn(path, data)
}

// TrustedIn is like [ReadTrusted] for the text of the named input.
func TrustedIn(name string, text []byte) (certificates []byte, err error) {
	for _, c := range ParseBundle(separated(text)) {
		certificates = append(certificates, encodeCertificate(c.Raw)...)
	}
	if certificates == nil {
		return nil, fmt.Errorf("there is no CA certificate in %s", name)
	}
	return certificates, nil
}

// CreateAuthority creates a CA that is valid for ten years, and writes it into a directory.
func CreateAuthority(dir, name string) (*Authority, error) {
	key, keyPEM, err := newKey()
	if err != nil {
		return nil, err
	}
	template := newTemplate(name, 10*year)
	template.IsCA, template.BasicConstraintsValid, template.MaxPathLenZero = true, true, true
	template.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	if err := durable.WriteFile(filepath.Join(dir, AuthorityKeyFile), keyPEM); err != nil {
		return nil, err
	}
	if err := writePublic(filepath.Join(dir, AuthorityFile), encodeCertificate(der)); err != nil {
		return nil, err
	}
	return OpenAuthority(dir)
}

// Issue writes a new private key, its certificate and the trusted CAs into dir. The certificate is valid
// for a year. It names both the node and the given hosts, so that peers and clients can each verify it.
//
// If node is empty, the certificate is for the API. It then allows no client authentication, so peers reject it.
func (ca *Authority) Issue(dir, node string, hosts []string) error {
	key, keyPEM, err := newKey()
	if err != nil {
		return err
	}
	certificate, err := ca.sign(key, node, hosts)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, KeyFile), keyPEM, 0o600), ca.install(dir, node, certificate))
}

// Renew is like [Authority.Issue], but keeps the private key that is in the directory.
func (ca *Authority) Renew(dir, node string, hosts []string) error {
	pair, err := readPair(filepath.Join(dir, CertificateFile), filepath.Join(dir, KeyFile))
	if err != nil {
		return fmt.Errorf("the certificate in %s cannot be renewed: %w", dir, err)
	}
	certificate, err := ca.sign(pair.PrivateKey.(crypto.Signer), node, hosts)
	if err != nil {
		return err
	}
	return ca.install(dir, node, certificate)
}

// Signed reports whether this CA has signed the certificate in dir.
func (ca *Authority) Signed(dir string) bool {
	pair, err := readPair(filepath.Join(dir, CertificateFile), filepath.Join(dir, KeyFile))
	return err == nil && pair.Leaf.CheckSignatureFrom(ca.certificate) == nil
}

func (ca *Authority) install(dir, node string, certificate []byte) error {
	trusted := ca.ForPeers
	if node == "" {
		trusted = ca.Trusted
	}
	return errors.Join(writePublic(filepath.Join(dir, AuthorityFile), trusted), writePublic(filepath.Join(dir, CertificateFile), certificate))
}

// sign returns a node's certificate as PEM, with the intermediates that lead a client to the root.
func (ca *Authority) sign(key crypto.Signer, node string, hosts []string) ([]byte, error) {
	template := newTemplate(cmp.Or(node, apiName), year)
	template.KeyUsage = leafUsage
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if node != "" {
		template.DNSNames = []string{node}
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if !slices.Contains(template.DNSNames, host) {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, key.Public(), ca.key)
	if err != nil {
		return nil, fmt.Errorf("cannot issue a certificate for %q: %w", template.DNSNames, err)
	}
	return append(encodeCertificate(der), ParseBundle(ca.Trusted).intermediatesFrom(ca.certificate).PEM()...), nil
}

// newTemplate returns a template with the fields that all certificates share. It sets no serial number, so
// crypto/x509 chooses a random one.
func newTemplate(name string, life time.Duration) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(life)}
}

func newKey() (key crypto.Signer, keyPEM []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalECPrivateKey(private)
	return private, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// writePublic writes a file that everyone may read. If the file exists, it keeps its owner and mode.
func writePublic(path string, data []byte) error { return os.WriteFile(path, data, 0o644) }

// NewMasterKey returns a new random key, as one line for a gossip key file or an SQS master key file.
func NewMasterKey() []byte {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // rand.Read never fails.
	return []byte(base64.StdEncoding.EncodeToString(key) + "\n")
}
