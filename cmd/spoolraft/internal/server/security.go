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

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/httpapi"
)

// Security is the part of [Config] that covers TLS, authentication and the connection limit.
type Security struct {
	Keys           string
	InsecureAnyKey bool
	TrustedNetwork bool
	HTTPS          string
	TLS            string
	PeerTLS        string
	PeerCerts      string
	GossipKeys     string
	SQSKeys        string
	MaxConnections int
	TrustedProxies []string
}

const (
	// DefaultHTTPS is the default listen address of the HTTPS API.
	DefaultHTTPS = ":8443"

	defaultMaxConnections = 20_000
)

func (c *Security) addFlags(f *pflag.FlagSet) {
	f.StringVar(&c.Keys, "keys", "", "`file` of API keys; create keys with spoolraft key create")
	f.BoolVar(&c.InsecureAnyKey, "insecure-any-key", false, "accept any API key, listen on 127.0.0.1 by default, and reject public host names; for local development only")
	f.BoolVar(&c.TrustedNetwork, flagTrustedNetwork, false, "let --peer and --gossip listen beyond loopback without --peer-tls and --gossip-keys; whoever reaches them can join the cluster and read all messages")
	f.StringVar(&c.TLS, "tls", "", "enable TLS for the API with this `directory`, which holds tls.crt and tls.key")
	f.StringVar(&c.HTTPS, "https", "", "listen `address` of the HTTPS API (default "+DefaultHTTPS+" with --tls, which disables --http unless that is also set)")
	f.StringVar(&c.PeerTLS, "peer-tls", "", "enable mTLS between nodes with this `directory`, which holds tls.crt (issued for the node ID), tls.key and ca.crt")
	f.StringVar(&c.PeerCerts, "peer-certs", "", "read tls.crt and ca.crt from this `directory`, and only tls.key from --peer-tls; this also applies to --tls if it names the same directory as --peer-tls")
	f.StringVar(&c.GossipKeys, "gossip-keys", "", "encrypt gossip with this `file` of 32-byte base64 keys, one per line; the first key encrypts and all decrypt")
	f.StringVar(&c.SQSKeys, "sqs-keys", "", "`file` of 32-byte base64 master keys, one per line and the same on all nodes, from which the AWS credentials of API keys are derived; the first key issues and all are accepted")
	f.IntVar(&c.MaxConnections, "max-connections", defaultMaxConnections, "maximum number of client connections (0: unlimited)")
	f.StringSliceVar(&c.TrustedProxies, "trusted-proxies", nil, "IP addresses or networks of HTTP proxies whose X-Forwarded-For header names the client, separated by commas")
}

// checkSecurity validates the security settings. If TLS is on, it also gives c.HTTPS its default, and
// turns plain HTTP off unless httpGiven says that --http was set explicitly. If the node accepts any key,
// the default addresses are on loopback.
func (c *Config) checkSecurity(httpGiven bool) error {
	switch {
	case c.Keys == "" && !c.InsecureAnyKey:
		return configErrorf("no API keys are configured: set --keys to a key file, or use --insecure-any-key for local development")
	case c.Keys != "" && c.InsecureAnyKey:
		return configErrorf("--keys and --insecure-any-key contradict each other: give one of them")
	case c.HTTPS != "" && c.TLS == "":
		return configErrorf("--https needs a certificate: name its directory with --tls")
	case c.PeerCerts != "" && c.PeerTLS == "":
		return configErrorf("--peer-certs needs a private key: name its directory with --peer-tls")
	case c.HTTP == "" && c.TLS == "":
		return configErrorf("--http is empty and TLS is off, so the API would be unreachable: use host:port or :port")
	case c.MaxConnections < 0:
		return configErrorf("--max-connections %d must be 0 or more", c.MaxConnections)
	}
	defaultHost := ""
	if c.InsecureAnyKey {
		defaultHost = "127.0.0.1"
	}
	if !httpGiven {
		c.HTTP = defaultHost + DefaultHTTP
	}
	if c.TLS == "" {
		return nil
	}
	if c.HTTPS == "" {
		c.HTTPS = defaultHost + DefaultHTTPS
	}
	if !httpGiven {
		c.HTTP = ""
	}
	return nil
}

// secrets holds the contents of the files in [Security]. They are reloaded when they change.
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

	lenient  bool     // whether the initial load tolerates some problems, as the data directory demands; see [storage.MadeLenient]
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
// returns a warning for the log. If lenient is true, it warns of some problems instead of rejecting the files.
type reloader func(lenient bool) (warning string, err error)

// add calls reload to load the files at paths, and registers the files to be reloaded when they change. It
// hashes the files before it loads them, so that the next check for changes also notices a change made
// during the load.
func (s *secrets) add(flag string, reload reloader, paths ...string) error {
	f := &secretFile{flag: flag, paths: paths, reload: reload}
	f.seen = f.digest()
	s.files = append(s.files, f)
	warning, err := reload(s.lenient)
	if warning != "" {
		s.warnings = append(s.warnings, warning)
	}
	return err
}

// openSecrets loads all configured key and certificate files.
func (c *Config) openSecrets(lenient bool) (*secrets, error) {
	s := &secrets{lenient: lenient, fingerprints: map[string]string{flagKeys: noKeys, flagGossipKeys: noKeys}}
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
		if err := s.add("tls", s.api.Reload, s.api.Files()...); err != nil {
			return nil, fmt.Errorf("--tls: %w", err)
		}
	}
	if c.PeerTLS != "" {
		s.peers = c.identityIn(c.PeerTLS, c.NodeID)
		if err := s.add("peer-tls", s.peers.Reload, s.peers.Files()...); err != nil {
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
func (c *Security) identityIn(dir, node string) *certs.Identity {
	if dir == c.PeerTLS {
		return certs.NewApart(cmp.Or(c.PeerCerts, dir), dir, node)
	}
	return certs.New(dir, node)
}

// keyFile returns a reloader that replaces the API keys with those in a file.
func (s *secrets) keyFile(path string) reloader {
	return func(lenient bool) (warning string, err error) {
		text, err := textfile.ReadASCII(path)
		if err != nil {
			return "", fmt.Errorf("cannot read the key file: %w", err)
		}
		if warning, err = s.keys.Reload(bytes.NewReader(text), lenient); err != nil {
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
	return func(bool) (warning string, err error) {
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
