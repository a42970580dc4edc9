package settings

import (
	"github.com/spf13/pflag"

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
	f.BoolVar(&c.TrustedNetwork, "trusted-network", false, "let --peer and --gossip listen beyond loopback without --peer-tls and --gossip-keys; whoever reaches them can join the cluster and read all messages")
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
		return Errorf("no API keys are configured: set --keys to a key file, or use --insecure-any-key for local development")
	case c.Keys != "" && c.InsecureAnyKey:
		return Errorf("--keys and --insecure-any-key contradict each other: give one of them")
	case c.HTTPS != "" && c.TLS == "":
		return Errorf("--https needs a certificate: name its directory with --tls")
	case c.PeerCerts != "" && c.PeerTLS == "":
		return Errorf("--peer-certs needs a private key: name its directory with --peer-tls")
	case c.HTTP == "" && c.TLS == "":
		return Errorf("--http is empty and TLS is off, so the API would be unreachable: use host:port or :port")
	case c.MaxConnections < 0:
		return Errorf("--max-connections %d must be 0 or more", c.MaxConnections)
	}
	proxies, err := httpapi.ParseProxies(c.TrustedProxies)
	if err != nil {
		return Errorf("--trusted-proxies %v", err)
	}
	c.Proxies = proxies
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
