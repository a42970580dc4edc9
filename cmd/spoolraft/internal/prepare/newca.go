package prepare

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/durable"
)

// The steps that change the CA, in order. Nodes that are one step apart accept each other, and an interrupted
// step can be repeated.
const (
	AddCA    = "add"    // trust the new CA as well
	UseCA    = "use"    // issue new keys and certificates from it
	FinishCA = "finish" // trust only the new CA
)

const nextCADir = "next-ca"

func createAuthority(dir string) (*certs.Authority, error) {
	if err := durable.MakeDir(dir); err != nil {
		return nil, err
	}
	return certs.CreateAuthority(dir, "spoolraft cluster CA "+rand.Text()[:8])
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
	var holders []string // the directories that hold a certificate
	for _, n := range nodes {
		holders = append(holders, r.dirOf(n), filepath.Join(r.dirOf(n), apiDir), filepath.Join(r.dirOf(n), spareAPIDir))
	}
	holders = slices.DeleteFunc(holders, func(dir string) bool { return !exists(dir) })
	before, after, added := bytes.Cut(trusted, next.Trusted)
	switch {
	case r.NewCA == AddCA:
		return r.trust(holders, slices.Concat(before, next.Trusted, after))
	case !added:
		return notAdded
	case r.NewCA == UseCA:
		key, err := os.ReadFile(filepath.Join(dir, certs.AuthorityKeyFile))
		if err != nil {
			return err
		}
		return cmp.Or(durable.WriteFile(filepath.Join(r.Dir, certs.AuthorityKeyFile), key), r.trust(holders, slices.Concat(next.Trusted, before, after)))
	case slices.ContainsFunc(holders, func(dir string) bool { return !next.Signed(dir) }):
		return inputErrorf("some certificates are still from the old CA: run --new-ca %s first, and install the result on every node", UseCA)
	}
	if err := r.trust(holders, next.Trusted); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

// trust writes ca.crt into r.Dir and the given directories.
func (r Request) trust(dirs []string, certificates []byte) error {
	for _, dir := range append(dirs, r.Dir) {
		path := filepath.Join(dir, certs.AuthorityFile)
		if err := cmp.Or(durable.WriteFile(path, certificates), os.Chmod(path, 0o644)); err != nil {
			return err
		}
	}
	return nil
}
