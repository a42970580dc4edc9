package cluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// authority signs certificates.
type authority struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{t: t, cert: &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}}
	a.cert, a.key = a.sign(a.cert, nil)
	return a
}

func (a *authority) sign(template *x509.Certificate, parent *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	issuer := a.cert
	if parent == nil {
		issuer, parent = template, key
	}
	template.SerialNumber, template.Subject = big.NewInt(1), pkix.Name{CommonName: "test"}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, &key.PublicKey, parent)
	if err != nil {
		a.t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return cert, key
}

// issue returns credentials for these node ids.
func (a *authority) issue(nodes ...string) *credentials {
	a.t.Helper()
	cert, key := a.sign(&x509.Certificate{
		DNSNames: nodes, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.key)
	c := &credentials{roots: x509.NewCertPool()}
	c.roots.AddCert(a.cert)
	c.cert.Store(&tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key})
	return c
}

type credentials struct {
	cert  atomic.Pointer[tls.Certificate]
	roots *x509.CertPool
}

func (c *credentials) Certificate() *tls.Certificate { return c.cert.Load() }
func (c *credentials) Authorities() *x509.CertPool   { return c.roots }

// The test runs a cluster over TLS, rotates a running node's certificate, and tries to connect
// without valid credentials.
func TestEncryptedPeers(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	issued := make(map[string]*credentials)
	c := newCluster(t, 3, func(name string, cfg *Config) {
		if issued[name] == nil {
			issued[name] = ca.issue(name)
		}
		overTCP(name, cfg)
		cfg.Credentials = issued[name]
	})
	makeQueue(t, c.nodes["a"], "q")
	for i, n := range c.others() {
		mustDo(t, n, keyed("q", key(i), "x"))
	}

	// No peer talks to a node whose certificate does not name it.
	follower := c.otherNames(name(c.leader()))[0]
	good := issued[follower].Certificate()
	issued[follower].cert.Store(ca.issue("z").Certificate())
	c.stop(follower)
	c.start(follower)
	leader := c.leader(follower)
	if conn, err := leader.dialer.Dial(leader.ClusterID(), peer.KindLink, c.nodes[follower].self, testTimeout); err == nil {
		conn.Close()
		t.Error("the leader talks to a node whose certificate is another's")
	}
	await.Until(t, "the leader can say why it misses the node", func() bool {
		err := leader.mesh.Contact(c.nodes[follower].self).Failure
		return err != nil && strings.Contains(err.Error(), "certificate")
	})
	mustDo(t, leader, keyed("q", "without", "x"))
	issued[follower].cert.Store(good)
	await.Until(t, "the node is back with its own", func() bool { return c.nodes[follower].Ready() == nil })
	c.settled()

	target := c.nodes["a"]
	hello := func(from member.ID) []byte {
		return peer.Preamble{Version: peer.ProtocolVersion, Kind: peer.KindLink, Cluster: target.ClusterID(), From: from, To: target.self, Address: parts.RefusingAddress(t), Started: 1}.Bytes()
	}
	knock := func(secure Credentials, from member.ID) error {
		raw, err := net.Dial("tcp", target.peerAddress())
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		raw.SetDeadline(time.Now().Add(testTimeout))
		conn, err := peer.ClientHandshake(t.Context(), secure, raw, "a")
		if err != nil {
			return err
		}
		if _, err := conn.Write(hello(from)); err != nil {
			return err
		}
		var answer [1]byte
		if _, err := conn.Read(answer[:]); err != nil {
			return err
		}
		return peer.Admission(answer[0]).Err()
	}
	self := c.nodes["b"].self
	if err := knock(issued["b"], self); err != nil {
		t.Errorf("a member: %v", err)
	}
	foreign := newAuthority(t).issue("b")
	foreign.roots = issued["b"].roots
	for what, secure := range map[string]Credentials{"no certificate": nil, "a foreign one": foreign, "one of another node": issued["c"]} {
		if err := knock(secure, self); err == nil {
			t.Errorf("%s: let in", what)
		}
	}
	if conn, err := peer.ClientHandshake(t.Context(), issued["b"], mustDial(t, target.peerAddress()), "c"); err == nil {
		conn.Close()
		t.Error("a node was taken for another")
	}
}

func mustDial(t *testing.T, address string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A certificate for clients may come from the same CA and name the node, but passes in neither direction.
func TestAnAPICertificateIsNotAPeers(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	issued := map[string]*credentials{"a": ca.issue("a"), "b": ca.issue("b")}
	c := newCluster(t, 2, func(name string, cfg *Config) {
		overTCP(name, cfg)
		cfg.Credentials = issued[name]
	})
	cert, key := ca.sign(&x509.Certificate{DNSNames: []string{"b"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, ca.key)
	issued["b"].cert.Store(&tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: key})
	for from, to := range map[string]string{"a": "b", "b": "a"} {
		if conn, err := c.nodes[from].dialer.Dial(c.nodes[from].ClusterID(), peer.KindLink, c.nodes[to].self, testTimeout); err == nil {
			conn.Close()
			t.Errorf("%s has connected to %s", from, to)
		}
	}
}

// A certificate is blamed whether the node's connections are still open, it has restarted, or it is new.
func TestTheStatusNamesARejectedCertificate(t *testing.T) {
	virtual(t, func(t *testing.T) {
		ca, other := newAuthority(t), newAuthority(t)
		issued := map[string]*credentials{"a": ca.issue("a"), "b": ca.issue("b"), "c": ca.issue("c"), "d": other.issue("d")}
		c := newCluster(t, 3, func(name string, cfg *Config) { cfg.Credentials = issued[name] })
		c.settled()
		leader := c.leader()
		follower := c.otherNames(name(leader))[0]
		blames := func(n *Node, text string) {
			t.Helper()
			await.UntilState(t, name(n)+" says "+text, func() (bool, string) {
				o := n.ownView()
				warnings := strings.Join(o.Warnings, "\n")
				hasKind := slices.Contains(o.WarningKinds, "certificate_rejected")
				return hasKind && strings.Contains(warnings, text) && !strings.Contains(warnings, "network"), warnings
			})
		}
		good := issued[follower].cert.Swap(other.issue(follower).Certificate())
		untrusted := "rejects the peer certificate of " + follower
		blames(leader, untrusted+", whose CA it does not trust")
		c.stop(follower)
		await.Until(t, "a stopped node has no certificate problem", func() bool { return !warnsOf(leader, "certificate") })
		blames(c.start(follower), untrusted)
		blames(leader, untrusted)
		issued[follower].cert.Store(good)
		await.Until(t, "the warning ends", func() bool { return !warnsOf(leader, "certificate") })
		blames(c.add("d"), "certificate problem: d rejects")
	})
}
