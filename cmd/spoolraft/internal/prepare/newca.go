package prepare

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// The steps that change the CA, in order. Nodes that are one step apart accept each other, and an interrupted
// step can be repeated.
const (
	AddCA    = "add"    // trust the new CA as well
	UseCA    = "use"    // issue new keys and certificates from it
	FinishCA = "finish" // trust only the new CA
)

const (
	nextCADir     = "next-ca"
	authorityName = "spoolraft cluster CA " // deploy/install.sh recognizes it.
)

func createAuthority(dir string) (*certs.Authority, error) {
	if err := durable.MakeDir(dir); err != nil {
		return nil, err
	}
	return certs.CreateAuthority(dir, authorityName+rand.Text()[:8])
}

// changeCA takes the step r.NewCA, except that it issues no certificates. It does not need the old CA's key.
// The CA that signs is always the first in ca.crt, which deploy/install.sh relies on.
func (r Request) changeCA(nodes []Node) error {
	if !slices.Contains([]string{AddCA, UseCA, FinishCA}, r.NewCA) {
		return inputErrorf("--new-ca %q must be %s, %s or %s", r.NewCA, AddCA, UseCA, FinishCA)
	}
	trusted, err := certs.ReadTrusted(filepath.Join(r.Dir, certs.AuthorityFile))
	if err != nil {
		return err
	}
	holders, outside := r.holders(nodes)
	for _, h := range outside {
		if h.node != "" {
			return inputErrorf("the peer certificate in %s was issued elsewhere, so this command cannot change its CA. To replace it, delete its tls.crt first", h.dir)
		}
	}
	dir, open := filepath.Join(r.Dir, nextCADir), certs.OpenAuthority
	notAdded := inputErrorf("no change of the CA is under way: begin with --new-ca %s", AddCA)
	if !exists(filepath.Join(dir, certs.AuthorityFile)) {
		if open = createAuthority; r.NewCA != AddCA {
			return notAdded
		}
	}
	next, err := open(dir)
	if err != nil {
		return err
	}
	before, after, added := bytes.Cut(trusted, next.Trusted)
	switch {
	case r.NewCA == AddCA:
		if err := r.adoptCA(dir); err != nil {
			return err
		}
		return r.trust(nodes, slices.Concat(before, next.Trusted, after))
	case !added:
		return notAdded
	case r.NewCA == UseCA:
		key, err := os.ReadFile(filepath.Join(dir, certs.AuthorityKeyFile))
		if err != nil {
			return err
		}
		return cmp.Or(durable.WriteFile(filepath.Join(r.Dir, certs.AuthorityKeyFile), key), r.trust(nodes, slices.Concat(next.Trusted, before, after)))
	case slices.ContainsFunc(holders, func(h holder) bool { return !next.Signed(h.dir) }):
		return inputErrorf("some certificates are still from the old CA: run --new-ca %s first, and install the result on every node", UseCA)
	}
	if err := r.trust(nodes, next.Trusted); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// trust writes ca.crt into r.Dir, and beside each certificate that this package has issued.
func (r Request) trust(nodes []Node, forClients []byte) error {
	holders, _ := r.holders(nodes)
	forPeers := r.peerCAs(forClients, nodes)
	for _, h := range append(holders, holder{dir: r.Dir}) {
		path, certificates := filepath.Join(h.dir, certs.AuthorityFile), forPeers
		if h.node == "" {
			certificates = forClients
		}
		if err := cmp.Or(durable.WriteFile(path, certificates), os.Chmod(path, 0o644)); err != nil {
			return err
		}
	}
	return nil
}
