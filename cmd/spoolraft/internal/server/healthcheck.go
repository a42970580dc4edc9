package server

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
)

const healthcheckTimeout = 3 * time.Second

// healthcheckCommand returns the command that checks whether the local node is ready. The command exists
// because the container image has no shell or other tool that could make this check.
func healthcheckCommand() *cobra.Command {
	var plain, https string
	c := &cobra.Command{
		Use:     "healthcheck",
		Short:   "Check whether the node in this container is ready",
		Long:    "Check whether the node in this container is ready. Without flags, the command finds the node's\naddress as serve does: in the environment, and in the file that " + settings.EnvName("config") + " names.",
		Example: `  spoolraft healthcheck --http :8080`,
		Args:    cobra.NoArgs,
		Hidden:  true,
	}
	c.Flags().StringVar(&plain, "http", settings.DefaultHTTP, "HTTP address of the node (env "+settings.EnvName("http")+")")
	c.Flags().StringVar(&https, "https", "", "HTTPS address of the node (env "+settings.EnvName("https")+", default "+settings.DefaultHTTPS+" with "+settings.EnvName("tls")+")")
	c.RunE = func(c *cobra.Command, _ []string) error {
		node := new(Config)
		if !c.Flags().Changed("http") {
			node.Config = *settings.WithoutFlags()
			node.HTTPS = cmp.Or(https, node.HTTPS)
		}
		node.HTTP = cmp.Or(node.HTTP, plain)
		url, err := node.localURL()
		if err != nil {
			return err
		}
		if err := askReady(url + "/readyz"); err != nil {
			return exit.Failure{Err: err}
		}
		return nil
	}
	return c
}

// localURL returns the URL at which a process on the same machine reaches the node's API.
func (c *Config) localURL() (string, error) {
	scheme, address := "http://", c.HTTP
	if c.HTTPS != "" || c.TLS != "" {
		scheme, address = "https://", cmp.Or(c.HTTPS, settings.DefaultHTTPS)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", settings.Errorf("the address %q must be host:port or :port", address)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return scheme + net.JoinHostPort(host, port), nil
}

// localClient calls the node on this machine. It skips certificate verification, because
// the certificate names the hosts that clients use and not the local address. That is safe,
// since the request stays on this machine and carries no secret.
var localClient = http.Client{Timeout: healthcheckTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// askReady requests the node's readiness endpoint.
func askReady(url string) error {
	res, err := localClient.Get(url)
	if err != nil {
		return fmt.Errorf("the node does not respond: %w", err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10))
		return fmt.Errorf("the node is not ready: %s", body)
	}
	return nil
}
