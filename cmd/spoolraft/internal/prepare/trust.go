package prepare

import (
	"crypto/x509"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// signerOnlyFile marks a directory whose ca.crt may hold CAs that are only for clients, such as a company's root.
// Without it, peers trust all of ca.crt, on which the cluster of an unmarked directory may depend.
const signerOnlyFile = "signer-only"

func authoritiesIn(dir string) certs.Bundle {
	return certs.BundleIn(filepath.Join(dir, certs.AuthorityFile))
}

// signerIn returns the first CA in a directory, if it has any.
func signerIn(dir string) certs.Bundle {
	all := authoritiesIn(dir)
	return all[:min(len(all), 1)]
}

// adoptCA prepares for the CA in dir, which is about to sign the nodes' certificates.
func (r Request) adoptCA(dir string) error {
	all := authoritiesIn(dir)
	if isLoneRoot := len(all) == 1 && len(all.IssuersOf(all[0])) == 1; isLoneRoot {
		return nil
	}
	return durable.WriteFile(filepath.Join(r.Dir, signerOnlyFile), []byte("While this file exists, peers trust only the CA that signs their certificates.\n"))
}

// peerCAs returns those of the clients' CAs that peers trust: the one that signs, the next one, and any that they
// trust already, until a change of the CA finishes.
func (r Request) peerCAs(forClients []byte, nodes []Node) []byte {
	if !exists(filepath.Join(r.Dir, signerOnlyFile)) {
		return forClients
	}
	admitted := slices.Concat(signerIn(r.Dir), signerIn(filepath.Join(r.Dir, nextCADir)))
	for _, n := range nodes {
		if r.NewCA != FinishCA {
			admitted = append(admitted, authoritiesIn(r.dirOf(n))...)
		}
	}
	return certs.ParseBundle(forClients).Where(admitted.Has).PEM()
}

// ContextCAs returns the CAs for a saved context: the cluster's, those of its outside certificates, and
// those that the operator has saved in the context.
func (r Result) ContextCAs(saved string) string {
	all := certs.ParseBundle(r.Trusted)
	for _, dir := range r.Outside {
		for _, c := range certs.BundleIn(filepath.Join(dir, certs.CertificateFile)) {
			all = append(all, authoritiesIn(dir).IssuersOf(c)...)
		}
	}
	return string(append(all, certs.ParseBundle([]byte(saved)).Where(r.isOperators)...).PEM())
}

// isOperators reports whether a CA has never been the cluster's, so that a change of the CA does not remove it.
func (r Result) isOperators(ca *x509.Certificate) bool {
	return !r.previousCAs.Has(ca) && !strings.HasPrefix(ca.Subject.CommonName, authorityName)
}
