package server

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/httpapi"
)

// secrets holds the contents of the files in [settings.Security]. They are reloaded when they change.
type secrets struct {
	keys   *httpapi.Keys    // nil if any API key is accepted
	api    *certs.Identity  // nil if the API does not use TLS
	peers  *certs.Identity  // nil if peers do not use TLS
	gossip *gossipKeys      // nil if gossip is not encrypted
	sqs    *httpapi.SQSKeys // nil if API keys have no AWS credentials
	files  []*secretFile

	// fingerprints holds a short hash of the loaded keys for each key file that must be the same on all nodes.
	// The map's key is the name of the flag that specifies the file.
	fingerprints map[string]string

	warnings []string // problems that the initial load tolerated, to be logged
}

// secretFile is one file, or several files that are reloaded together.
type secretFile struct {
	flag   string // the flag that names the files, without its dashes
	paths  []string
	reload reloader
	seen   digest // the digest of the contents that were read last
	failed error  // the error of the last reload; if it is set, the reload must be retried
}

// reloader loads the current contents of its files. If it accepts the files in spite of a problem, it
// returns a warning for the log.
type reloader func() (warning string, err error)

// add calls reload to load the files at paths, and registers the files to be reloaded when they change. It
// hashes the files before it loads them, so that the next check for changes also notices a change made
// during the load.
func (s *secrets) add(flag string, reload reloader, paths ...string) error {
	f := &secretFile{flag: flag, paths: paths, reload: reload}
	f.seen = f.digest()
	s.files = append(s.files, f)
	warning, err := reload()
	if warning != "" {
		s.warnings = append(s.warnings, warning)
	}
	return err
}

// openSecrets loads all configured key and certificate files.
func (c *Config) openSecrets() (*secrets, error) {
	s := &secrets{fingerprints: map[string]string{flagKeys: noKeys, flagGossipKeys: noKeys}}
	if c.SQS.Listen != "" {
		s.fingerprints[flagSQSKeys] = noKeys
	}
	if c.Keys != "" {
		s.keys = new(httpapi.Keys)
		if err := s.add(flagKeys, s.keyFile(c.Keys), c.Keys); err != nil {
			return nil, err
		}
	}
	if c.TLS != "" {
		s.api = c.identityIn(c.TLS, "")
		if err := s.add("tls", certificateFiles(s.api), s.api.Files()...); err != nil {
			return nil, fmt.Errorf("--tls: %w", err)
		}
	}
	if c.PeerTLS != "" {
		s.peers = c.identityIn(c.PeerTLS, c.NodeID)
		if err := s.add("peer-tls", certificateFiles(s.peers), s.peers.Files()...); err != nil {
			return nil, fmt.Errorf("--peer-tls: %w", err)
		}
	}
	if c.GossipKeys != "" {
		s.gossip = new(gossipKeys)
		if err := s.add(flagGossipKeys, s.masterKeyFile(flagGossipKeys, c.GossipKeys, s.gossip.replace), c.GossipKeys); err != nil {
			return nil, fmt.Errorf("--gossip-keys: %w", err)
		}
	}
	if c.SQSKeys != "" {
		s.sqs = new(httpapi.SQSKeys)
		if err := s.add(flagSQSKeys, s.masterKeyFile(flagSQSKeys, c.SQSKeys, s.sqs.Replace), c.SQSKeys); err != nil {
			return nil, fmt.Errorf("--sqs-keys: %w", err)
		}
	}
	return s, nil
}

// identityIn returns the TLS identity whose private key is in dir.
func (c *Config) identityIn(dir, node string) *certs.Identity {
	if dir == c.PeerTLS {
		return certs.NewApart(cmp.Or(c.PeerCerts, dir), dir, node)
	}
	return certs.New(dir, node)
}

// certificateFiles returns a reloader for the files of a TLS identity.
func certificateFiles(i *certs.Identity) reloader {
	return func() (warning string, err error) { return "", i.Reload() }
}

// keyFile returns a reloader that replaces the API keys with those in a file.
func (s *secrets) keyFile(path string) reloader {
	return func() (warning string, err error) {
		text, err := textfile.ReadASCII(path)
		if err != nil {
			return "", fmt.Errorf("cannot read the key file: %w", err)
		}
		if warning, err = s.keys.Reload(bytes.NewReader(text)); err != nil {
			return "", fmt.Errorf("key file %s: %w", path, err)
		}
		s.fingerprints[flagKeys] = shorten(s.keys.Fingerprint())
		if warning != "" {
			warning = fmt.Sprintf("key file %s: %s", path, warning)
		}
		return warning, nil
	}
}

// gossipKeys holds the current keys from the gossip key file.
type gossipKeys struct{ now atomic.Pointer[[][]byte] }

func (g *gossipKeys) keys() [][]byte { return *g.now.Load() }

func (g *gossipKeys) replace(keys [][]byte) { g.now.Store(&keys) }

// masterKeyFile returns a reloader that parses the keys in the file at path and passes them to the
// "replace" callback.
func (s *secrets) masterKeyFile(flag, path string, replace func([][]byte)) reloader {
	return func() (warning string, err error) {
		data, err := textfile.ReadASCII(path)
		if err != nil {
			return "", err
		}
		keys, err := parseMasterKeys(data)
		if err != nil {
			return "", fmt.Errorf("%s: %w", path, err)
		}
		replace(keys)
		// Sort the keys before hashing them. A node accepts every key in its file, so files that differ only in
		// order should have the same fingerprint.
		s.fingerprints[flag] = shorten(sha256.Sum256(bytes.Join(slices.SortedFunc(slices.Values(keys), bytes.Compare), nil)))
		return "", nil
	}
}

// parseMasterKeys parses one base64 key per line. Its errors never quote a key.
func parseMasterKeys(data []byte) (keys [][]byte, err error) {
	lines := bufio.NewScanner(bytes.NewReader(data))
	for number := 1; lines.Scan(); number++ {
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != 32 {
			return nil, fmt.Errorf("line %d is not a 32-byte key in base64: create one with head -c 32 /dev/urandom | base64", number)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errors.New("the file contains no key")
	}
	return keys, lines.Err()
}
