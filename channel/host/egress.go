package host

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/internal/deadconn"
)

// MarkHeader is added to each HTTP request that a step of a channel's workflow makes, unless the server is
// in the allowlist. It lets a cluster recognize requests from its own channels, even behind a proxy.
const MarkHeader = "Spoolraft-Channel"

// Egress is the allowlist of servers that http steps may call. An empty list allows every
// server except link-local addresses and the cluster itself.
type Egress struct {
	text     string
	hosts    []string // each is a host or host:port
	networks []netip.Prefix
}

// Set implements pflag.Value. It parses a comma-separated list of hosts, host:port pairs and
// networks.
func (e *Egress) Set(list string) error {
	*e = Egress{text: list}
	for item := range strings.SplitSeq(list, ",") {
		if network, err := netip.ParsePrefix(item); err == nil {
			e.networks = append(e.networks, network.Masked())
			continue
		}
		if item == "" || strings.ContainsAny(item, "/ *@") {
			return fmt.Errorf("%q is not a host, a host:port pair or a network such as 10.0.0.0/8", item)
		}
		e.hosts = append(e.hosts, strings.ToLower(item))
	}
	return nil
}

// String implements pflag.Value.
func (e *Egress) String() string { return e.text }

// Type implements pflag.Value.
func (e *Egress) Type() string { return "servers" }

// lists reports whether the allowlist contains a step's host:port address, before any name is
// resolved.
func (e *Egress) lists(address string) bool {
	address = strings.ToLower(address)
	host, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return slices.Contains(e.hosts, address) || slices.Contains(e.hosts, host) || e.has(ip)
}

func (e *Egress) has(ip netip.Addr) bool {
	return slices.ContainsFunc(e.networks, func(n netip.Prefix) bool { return n.Contains(ip.Unmap()) })
}

const isolatedCopy = "this node is an isolated copy"

// These errors explain why a step may not call a server.
var (
	errIsolated  = errors.New(isolatedCopy + ", which calls no server")
	errNotListed = errors.New("the server is not listed in this node's --channel-allow")
	errLinkLocal = errors.New("the server has a link-local address that is not listed in this node's --channel-allow")
)

// check returns an error if steps may not connect to an IP address. It applies to servers that
// are not listed by name.
func (e *Egress) check(ip netip.Addr) error {
	switch {
	case e.has(ip):
		return nil
	case len(e.hosts)+len(e.networks) > 0:
		return errNotListed
	case ip.Unmap().IsLinkLocalUnicast():
		return errLinkLocal
	}
	return nil
}

// stepTransport carries the outgoing requests that the http steps of a channel's workflow make.
type stepTransport struct {
	*http.Transport
	pooled *deadconn.Transport // sends through Transport
	config *Config
	warned sync.Map // the link-local addresses for which a warning has been logged
}

// stepClient returns the client for http steps. It follows no redirects, because another URL's response
// does not show that the step succeeded.
func stepClient(config *Config) *http.Client {
	t := &stepTransport{Transport: http.DefaultTransport.(*http.Transport).Clone(), config: config}
	t.MaxIdleConnsPerHost = 64
	t.DialContext, t.Proxy = t.dial, proxyOfFirstAttempt
	t.pooled = deadconn.ForServices(t.Transport)
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// RoundTrip implements [http.RoundTripper].
func (t *stepTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.config.Egress.lists(addressOf(r.URL)) {
		r = r.Clone(r.Context())
		r.Header.Set(MarkHeader, markOf(t.config.Node.ClusterID()))
	}
	return t.sendAtMostTwice(r)
}

func addressOf(u *url.URL) string {
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
}

// forbids returns the error that every request to a URL would get, if that is certain without resolving a name.
func (c *Config) forbids(u *url.URL) error {
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: u}); proxy != nil || c.Egress.lists(addressOf(u)) {
		return nil
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	if mayResolveToListed := !ip.IsValid() && len(c.Egress.networks) > 0; mayResolveToListed {
		return nil
	}
	if err := c.Egress.check(ip.WithZone("")); !errors.Is(err, errLinkLocal) || !c.Open {
		return err
	}
	return nil
}

// markOf returns the value of [MarkHeader], the HTTP header by which a cluster recognizes requests from
// its own channels. The value is a hash of the cluster's ID. The ID itself must not be revealed, because
// without TLS it is enough to join the cluster.
func markOf(clusterID string) string {
	sum := sha256.Sum256([]byte("channels of " + clusterID))
	return hex.EncodeToString(sum[:8])
}

// dial connects to a server. Unless the allowlist names the server, dial checks the resolved IP address
// against the egress rules at the time of the connection.
func (t *stepTransport) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if t.config.Isolated {
		return nil, errIsolated
	}
	d := net.Dialer{Timeout: 30 * time.Second}
	if !t.config.Egress.lists(address) {
		d.ControlContext = func(_ context.Context, _, address string, _ syscall.RawConn) error { return t.check(address) }
	}
	return d.DialContext(ctx, network, address)
}

func (t *stepTransport) check(address string) error {
	to, err := netip.ParseAddrPort(address)
	if err == nil {
		err = t.config.Egress.check(to.Addr().WithZone(""))
	}
	if errors.Is(err, errLinkLocal) && t.config.Open {
		if _, known := t.warned.LoadOrStore(to, true); !known {
			t.config.Logger.Warn("a channel calls a link-local address, which only spoolraft dev allows: list it in --channel-allow", "address", address)
		}
		return nil
	}
	return err
}

// checkWrittenSecret rejects a configuration that contains a secret itself, instead of a reference to an
// environment variable. With [Config.Open], it only logs a warning.
func (h *Host) checkWrittenSecret(name string, config *channel.Config) error {
	err := config.WrittenSecret()
	if err == nil {
		return nil
	}
	if !h.config.Open {
		return err
	}
	h.config.Logger.Warn("a channel stores a literal secret, which only spoolraft dev allows", "channel", name, "error", err)
	return nil
}

// OwnCall reports whether a request comes from one of this cluster's own channels and must be rejected.
// The argument is the value of the request's [MarkHeader], which identifies the cluster whose channel sent
// the request.
func (h *Host) OwnCall(mark string) bool {
	if mark != markOf(h.config.Node.ClusterID()) {
		return false
	}
	if !h.config.Open {
		return true
	}
	h.ownCall.Do(func() {
		h.config.Logger.Warn("a channel calls its own cluster, which only spoolraft dev allows: use an enqueue or channel_call step, or list this server in --channel-allow")
	})
	return false
}
