package certs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// MakeDev writes a CA, a gossip key and one certificate directory per node into dir. It reuses
// an existing CA and gossip key, but always issues new certificates.
func MakeDev(dir string, nodes, hosts []string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	ca, err := OpenAuthority(dir)
	if _, missing := os.Stat(filepath.Join(dir, AuthorityKeyFile)); errors.Is(missing, fs.ErrNotExist) {
		ca, err = CreateAuthority(dir, "spoolraft, for trying out")
	}
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if err := ca.Issue(filepath.Join(dir, node), node, hosts); err != nil {
			return err
		}
	}
	keys := filepath.Join(dir, GossipKeysFile)
	if _, err := os.Stat(keys); err == nil {
		return nil
	}
	return os.WriteFile(keys, NewMasterKey(), 0o600)
}
