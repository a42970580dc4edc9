package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"regexp"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// joined matches the boundary between two concatenated PEM files if the first file lacks a final newline.
// The second file may start with a byte-order mark.
var joined = regexp.MustCompile(`(-----END [A-Z0-9 ]+-----)\x{feff}?(-----BEGIN )`)

func readPEM(path string) ([]byte, error) {
	data, err := textfile.ReadASCII(path)
	return separated(data), err
}

func separated(text []byte) []byte { return joined.ReplaceAll(text, []byte("$1\n$2")) }

// readPair reads a certificate chain and its private key.
func readPair(certificate, key string) (*tls.Certificate, error) {
	certPEM, err := readPEM(certificate)
	if err != nil {
		return nil, err
	}
	keyPEM, err := readPEM(key)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(keyPEM, []byte("ENCRYPTED")) {
		return nil, fmt.Errorf("%s is protected by a passphrase, which is not supported: store the key without one", key)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	return &pair, err
}

// readAuthorities returns the CA certificates in a file. If some cannot be parsed, it returns the
// remaining certificates, and describes the problem in its second result.
func readAuthorities(path string) (found []*x509.Certificate, unread, err error) {
	data, err := readPEM(path)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the CA certificates: %w", err)
	}
	found = ParseBundle(data)
	read := len(found)
	if read == 0 {
		return nil, nil, fmt.Errorf("there is no CA certificate in %s", path)
	}
	if all := bytes.Count(data, []byte("-----BEGIN ")); read < all {
		unread = fmt.Errorf("%s: %d of its %d certificates cannot be parsed, so peers signed by them would be rejected", path, all-read, all)
	}
	return found, unread, nil
}
