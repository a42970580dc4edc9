package certs

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

const (
	authorityKeyFile = "ca.key"
	// GossipKeysFile is the name of the file with the gossip encryption keys.
	GossipKeysFile = "gossip.keys"

	devLife = 365 * 24 * time.Hour
)

// MakeDev writes a CA, a gossip key and one certificate directory per node into dir. It reuses
// an existing CA and gossip key, but always issues new certificates. Each certificate names its
// node and the hosts, so that it works for both clients and peers.
func MakeDev(dir string, nodes, hosts []string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	ca, err := openAuthority(dir)
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if err := ca.issue(filepath.Join(dir, node), node, hosts); err != nil {
			return err
		}
	}
	keys := filepath.Join(dir, GossipKeysFile)
	if _, err := os.Stat(keys); err == nil {
		return nil
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return os.WriteFile(keys, []byte(base64.StdEncoding.EncodeToString(key)+"\n"), 0o600)
}

// authority is a certificate authority (CA) with its private key.
type authority struct {
	certificate *x509.Certificate
	pem         []byte
	key         *ecdsa.PrivateKey
}

// openAuthority loads the CA in a directory, or creates one if there is none.
func openAuthority(dir string) (*authority, error) {
	certPath, keyPath := filepath.Join(dir, AuthorityFile), filepath.Join(dir, authorityKeyFile)
	keyPEM, err := readPEM(keyPath)
	if errors.Is(err, fs.ErrNotExist) {
		return makeAuthority(certPath, keyPath)
	} else if err != nil {
		return nil, err
	}
	certPEM, err := readPEM(certPath)
	if err != nil {
		return nil, err
	}
	certBlock, _ := pem.Decode(certPEM)
	keyBlock, _ := pem.Decode(keyPEM)
	if certBlock == nil || keyBlock == nil {
		return nil, fmt.Errorf("%s and %s do not belong to a CA that this command created", certPath, keyPath)
	}
	cert, err := x509.ParseCertificate(certBlock.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certPath, err)
	}
	key, err := x509.ParseECPrivateKey(keyBlock.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyPath, err)
	}
	return &authority{cert, certPEM, key}, nil
}

func makeAuthority(certPath, keyPath string) (*authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := newTemplate("spoolraft, for trying out")
	template.NotAfter = template.NotBefore.Add(10 * devLife)
	template.IsCA, template.BasicConstraintsValid, template.MaxPathLenZero = true, true, true
	template.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	ca := &authority{cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), key}
	return ca, errors.Join(writeKey(keyPath, key), os.WriteFile(certPath, ca.pem, 0o644))
}

// newTemplate returns a template with the fields that all certificates share.
func newTemplate(name string) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)) // never fails
	now := time.Now()
	return &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(devLife), // NotBefore allows for clock skew.
	}
}

// issue writes a certificate for a node into a directory.
func (ca *authority) issue(dir, node string, hosts []string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := newTemplate(node)
	template.DNSNames = []string{node}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if host != node {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, &key.PublicKey, ca.key)
	if err != nil {
		return fmt.Errorf("cannot issue a certificate for %q: %w", template.DNSNames, err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	var cert bytes.Buffer
	if err := pem.Encode(&cert, &pem.Block{Type: "CERTIFICATE", Bytes: der}); err != nil {
		return err
	}
	return errors.Join(
		writeKey(filepath.Join(dir, KeyFile), key),
		os.WriteFile(filepath.Join(dir, CertificateFile), cert.Bytes(), 0o644),
		os.WriteFile(filepath.Join(dir, AuthorityFile), ca.pem, 0o644),
	)
}

func writeKey(path string, key *ecdsa.PrivateKey) error {
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600)
}
