package prepare

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// The ports of a prepared node.
const (
	apiPort    = "8443"
	sqsPort    = "9324"
	peerPort   = "7000"
	gossipPort = "7946"
)

// maxExpect is the largest value of --expect that a node accepts.
const maxExpect = 9

// Node is the name of a node, and the host name or IP address of its machine.
type Node struct {
	Name string `json:"name"`
	Host string `json:"host"`
}

// Layout describes a cluster. It is the content of cluster.json.
type Layout struct {
	Nodes []Node   `json:"nodes"`
	Hosts []string `json:"hosts,omitempty"` // host names that every node's certificate includes, such as the name of a load balancer
}

// ParseNode parses NAME=HOST, or a NAME that is also the host name.
func ParseNode(text string) Node {
	name, host, found := strings.Cut(text, "=")
	if !found {
		host = name
	}
	return Node{name, strings.Trim(host, "[]")}
}

// InputError reports that a [Request] is invalid. No file was written.
type InputError struct{ error }

func inputErrorf(format string, args ...any) error { return InputError{fmt.Errorf(format, args...)} }

// with returns a copy of l that also has more.Nodes and more.Hosts. It skips any that l already has.
func (l Layout) with(more Layout) (Layout, error) {
	l.Nodes, l.Hosts = slices.Clone(l.Nodes), slices.Clone(l.Hosts)
	for _, n := range more.Nodes {
		if !slices.Contains(l.Nodes, n) {
			l.Nodes = append(l.Nodes, n)
		}
	}
	for _, host := range more.Hosts {
		if !slices.Contains(l.Hosts, host) {
			l.Hosts = append(l.Hosts, host)
		}
	}
	return l, l.check()
}

func (l Layout) has(name string) bool {
	return slices.ContainsFunc(l.Nodes, func(n Node) bool { return n.Name == name })
}

func (l Layout) check() error {
	if len(l.Nodes) == 0 {
		return inputErrorf("no nodes are given: list them like n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3")
	}
	for _, host := range l.Hosts {
		if !validHost(host) {
			return inputErrorf("the shared host %q must be a host name or an IP address, without a port", host)
		}
	}
	for i, n := range l.Nodes {
		switch {
		case !member.ValidNode(n.Name):
			return inputErrorf("the node name %q must be 1 to 63 letters, digits, dots, dashes and underscores, with a letter or digit first", n.Name)
		case net.ParseIP(n.Name) != nil:
			return inputErrorf("the node at %s needs a name: write NAME=%[1]s", n.Name)
		case !validHost(n.Host):
			return inputErrorf("the address %q of node %s must be a host name or an IP address, without a port. Separate the nodes with spaces", n.Host, n.Name)
		}
		for j, other := range l.Nodes {
			switch {
			case j < i && strings.EqualFold(other.Name, n.Name):
				return inputErrorf("node %s already has the address %s. To change the address of a prepared node, delete its directory first", other.Name, other.Host)
			case j < i && strings.EqualFold(other.Host, n.Host):
				return inputErrorf("the nodes %s and %s both have the address %s, but each needs its own machine", other.Name, n.Name, n.Host)
			case j != i && slices.ContainsFunc(l.hostsOf(other), func(host string) bool { return strings.EqualFold(host, n.Name) }):
				return inputErrorf("the certificate of node %s would contain the name %s, so it could act as that node: choose another name", other.Name, n.Name)
			}
		}
	}
	return nil
}

// hostName matches a DNS name. The last label must contain a letter, so that a mistyped IP address does
// not pass as a name.
var hostName = regexp.MustCompile(`^(\w[\w-]*\.)*[\w-]*[A-Za-z][\w-]*$`)

func validHost(host string) bool {
	if ip := net.ParseIP(host); ip != nil {
		return !ip.IsUnspecified()
	}
	return hostName.MatchString(host)
}

// hostsOf returns the names under which clients reach a node.
func (l Layout) hostsOf(n Node) []string { return append([]string{n.Host}, l.Hosts...) }

// API returns the nodes' API addresses in the format of SPOOLER_API.
func (l Layout) API() string {
	var urls []string
	for _, n := range l.Nodes {
		urls = append(urls, "https://"+net.JoinHostPort(n.Host, apiPort))
	}
	return strings.Join(urls, ",")
}

// config returns the config.yaml of a node, without its [Safeguards].
func (l Layout) config(n Node) string {
	// Set "advertise" only if the host is an IP address. A host name is unsafe, because a machine often
	// resolves its own name to a loopback address.
	advertise, listen := "# advertise: ADDRESS  # Set this if the machine has several private addresses.", ""
	if ip, err := netip.ParseAddr(n.Host); err == nil {
		advertise = fmt.Sprintf("advertise: %q", n.Host)
		if ip.IsLoopback() { // Loopback nodes share a machine, so each must listen only on its own address.
			listen = n.Host
		}
	}
	at := func(port string) string { return net.JoinHostPort(listen, port) }
	return fmt.Sprintf(`# The settings of all nodes belong in the prepared directory's settings.yaml.
node-id: %q
%s
%s
%s

https: %q
sqs: %q
peer: %q
gossip: %q

# Start the node in this directory, as the systemd unit does, because these paths are relative.
keys: %s
gossip-keys: %s
sqs-keys: %s
tls: .
peer-tls: .
`, n.Name, advertise, l.joinLine(), l.expectLine(),
		at(apiPort), at(sqsPort), at(peerPort), at(gossipPort), keysFile, gossipKeysFile, sqsKeysFile)
}
