//go:build docker

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

const (
	apiPort = ":8443"
	sqsPort = ":9324"
	// tcpPort passes connections through, as a Kubernetes service does. Its clients speak HTTP/2 with a node, and
	// must notice by themselves when that goes silent.
	tcpPort = ":8444"
)

// dropTime is how long the balancer can still pass new connections to a frozen node. Each of three checks
// follows a pause of five seconds, and times out after another five.
const dropTime = 30 * time.Second

// tcpRules prefer one node, so that its freeze affects all workers. The others are not backups, because HAProxy
// passes a refused connection to a backup only after the checks have failed, so each restart would stop the workers.
const tcpRules = `
defaults
    mode tcp
    timeout connect 5s
    timeout client 1h
    timeout server 1h
    option redispatch 1

listen passthrough
    bind *:8444
    balance first
    server n3 10.0.1.3:8443 track api/n3
    server n1 10.0.1.1:8443 track api/n1
    server n2 10.0.1.2:8443 track api/n2
`

func (c *cluster) url(port string) string { return "https://" + c.balancer + port }

// startBalancer runs HAProxy with the shipped configuration, as the test's user.
func (c *cluster) startBalancer() {
	c.write("ca.crt", c.read("public.crt"))
	c.write("tls.pem", c.read("fullchain.pem")+c.read("queue.key"))
	local := []string{"bind *", "bind " + c.balancer, "/etc/spoolraft-proxy", c.home, "user haproxy", "", "group haproxy", ""}
	for i, n := range c.nodes {
		local = append(local, fmt.Sprint("10.0.1.", i+1), n.host)
	}
	shipped, err := os.ReadFile(c.source("deploy/proxies/haproxy.cfg"))
	must(c.t, err)
	config := c.write("haproxy.cfg", strings.NewReplacer(local...).Replace(string(shipped)+tcpRules))
	c.launch("haproxy", testtool.Command(c.t, testtool.HAProxy, "-f", config))
}

// awaitDropped waits until the balancer no longer sends requests to a stopped node.
func (c *cluster) awaitDropped(n *node) {
	c.expect("the balancer has dropped "+n.name, time.Now().Add(patience), func() bool {
		log, err := os.ReadFile(filepath.Join(c.out, "haproxy.log"))
		must(c.t, err)
		lastReport := func(state string) int { return strings.LastIndex(string(log), "Server api/"+n.name+" is "+state) }
		return lastReport("DOWN") > lastReport("UP")
	})
}
