//go:build docker

package soak

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// withAuthorities runs a script that can use the stand-ins for outside CAs.
func (c *cluster) withAuthorities(script string) {
	testtool.Need(c.t, testtool.OpenSSL)
	c.run(c.command("bash", "-ec", `source "$0"; `+script, c.source("test/operations/testdata/machines/authorities.sh")))
}

// createAuthorities creates a company's intermediate for the peers, and a public CA for the API.
func (c *cluster) createAuthorities() {
	c.withAuthorities(`new_ca company; new_ca peers company; new_ca public; new_ca issuing public
		mkdir -m 700 prod; cat peers.crt company.crt > prod/ca.crt; cp peers.key prod/ca.key`)
	c.roots.AppendCertsFromPEM([]byte(c.read("public.crt")))
}

// issueAPICertificate gives all nodes a new key and a certificate from the public CA.
func (c *cluster) issueAPICertificate() {
	names := "DNS:queue.example.com,IP:" + c.balancer
	for _, n := range c.nodes {
		names += ",IP:" + n.host
	}
	c.withAuthorities(`rm -f queue.key; sign queue issuing -days 90 -addext extendedKeyUsage=serverAuth -addext subjectAltName=` + names + `
		cat queue.crt issuing.crt > fullchain.pem
		for api in prod/nodes/*/api; do cp fullchain.pem $api/tls.crt; cp queue.key $api/tls.key; cp public.crt $api/ca.crt; done`)
}

// renewCertificates renews those of the peers, and then that of the API.
func (c *cluster) renewCertificates() {
	peerCertificate := c.read("prod/nodes/n1/tls.crt")
	c.cli("cluster", "prepare", "prod", "--new-keys")
	if c.read("prod/nodes/n1/tls.crt") == peerCertificate {
		c.t.Error("the renewal kept the old peer certificate")
	}
	if c.read("prod/nodes/n1/api/tls.crt") != c.read("fullchain.pem") {
		c.t.Error("the renewal replaced the API's public certificate")
	}
	c.issueAPICertificate()
	issued, _ := pem.Decode([]byte(c.read("queue.crt")))
	for _, n := range c.nodes {
		await.UntilState(c.t, n.name+" serves the new certificate", func() (bool, error) {
			conn, err := tls.Dial("tcp", n.host+apiPort, &tls.Config{RootCAs: c.roots})
			if err != nil {
				return false, err
			}
			defer conn.Close()
			return bytes.Equal(conn.ConnectionState().PeerCertificates[0].Raw, issued.Bytes), nil
		})
	}
}
