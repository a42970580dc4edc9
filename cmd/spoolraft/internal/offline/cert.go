package offline

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func certCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "cert",
		Short:   "Create TLS certificates for development",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft cert dev certs`,
	}
	c.AddCommand(certDevCommand())
	return c
}

func certDevCommand() *cobra.Command {
	var nodes, hosts []string
	c := &cobra.Command{
		Use:   "dev DIRECTORY",
		Short: "Create development certificates and a gossip key for a cluster",
		Long: `Create development certificates and a gossip key for a cluster. DIRECTORY receives ca.crt,
which clients must trust, gossip.keys, and one directory per node for --tls and --peer-tls.

Running the command again issues new certificates from the same CA, and running nodes load
them within seconds. Certificates are valid for a year. The CA's private key is stored
beside them, so do not use this in production.`,
		Example: `  spoolraft cert dev certs
  spoolraft cert dev certs --node n4 --host queue.internal,10.0.0.4`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			for _, n := range nodes {
				if !member.ValidNode(n) {
					return exit.Usagef("--node %q is not a valid node name", n)
				}
			}
			if err := certs.MakeDev(args[0], nodes, hosts); err != nil {
				return exit.Failure{Err: fmt.Errorf("could not create all certificates: %w", err)}
			}
			_, err := fmt.Fprintf(c.OutOrStdout(), `Made certificates for %[1]s. Start each node with its own:

  spoolraft serve --node-id %[2]s --tls %[3]s --peer-tls %[3]s --gossip-keys %[4]s ...

Clients must trust %[5]s. For spoolraft and curl:

  export SSL_CERT_FILE=%[5]s CURL_CA_BUNDLE=%[5]s
`, strings.Join(nodes, ", "), nodes[0], filepath.Join(args[0], nodes[0]), filepath.Join(args[0], certs.GossipKeysFile), filepath.Join(args[0], certs.AuthorityFile))
			return exit.OutputError(err)
		},
	}
	c.Flags().StringSliceVar(&nodes, "node", []string{"n1", "n2", "n3"}, "names of the nodes")
	c.Flags().StringSliceVar(&hosts, "host", []string{"localhost", "127.0.0.1", "::1"}, "host names and IP addresses that clients connect to")
	return c
}
