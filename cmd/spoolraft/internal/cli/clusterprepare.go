package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/prepare"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/budget"
)

func clusterPrepareCommand() *cobra.Command {
	var (
		request prepare.Request
		context string
	)
	c := &cobra.Command{
		Use:   "prepare DIR [NAME=HOST]...",
		Short: "Write the configuration, certificates and keys of a secure cluster",
		Long: `Write the configuration, certificates and keys of a secure cluster. Each node gets a
directory in DIR/nodes, to be installed as /etc/spoolraft. HOST is the IP address or host
name of its machine, and defaults to NAME. The command contacts no server.

DIR also gets the cluster's CA and an admin key, so keep it private. To use your own CA, put
ca.crt and ca.key there first. The command saves a context for the cluster.

Put the cluster's settings in DIR/settings.yaml. Every run checks them as serve does, and
copies them into each node's config.yaml.

The nodes create no cluster by themselves, even after they have all lost their disks. Run
spoolraft cluster bootstrap on one of them, once.

With --compose, each node also gets a Compose project in DIR/compose. HOST must be an IP
address of the machine. Later runs keep the --compose options, and overwrite the projects.
See docs/operations/maintenance.md for installing and operating the nodes.

Run the command again to add or remove a node, or to issue new certificates, which are valid
for a year. It updates the addresses in every node's files, so install them all again.
It never replaces a certificate that it did not issue. See docs/operations/own-certificates.md.`,
		Example: `  spoolraft cluster prepare prod n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3
  spoolraft cluster prepare prod n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3 --compose spoolraft:0.12.0
  spoolraft cluster prepare prod n4=10.0.0.4
  spoolraft cluster prepare prod --renew --host queue.internal`,
		Args: cobra.MinimumNArgs(1),
	}
	f := c.Flags()
	f.StringSliceVar(&request.Add.Hosts, "host", nil, "further host names and IP addresses for every certificate, such as a load balancer's, separated by commas")
	f.StringVar(&request.Bootstrap, "bootstrap", "", "`mode` in which nodes without data create a cluster: auto, by themselves, or manual, only with cluster bootstrap (default: the mode that DIR has, or else manual)")
	f.BoolVar(&request.SeparateKeys, "separate-keys", false, "give the nodes of an older DIR a TLS key for clients that cannot join the cluster, as new ones have")
	f.BoolVar(&request.Renew, "renew", false, "issue new certificates for the existing nodes")
	f.BoolVar(&request.NewKeys, "new-keys", false, "like --renew, but replace the certificates' private keys too")
	f.StringVar(&request.NewCA, "new-ca", "", "take one `step` in changing the CA: add, then use, then finish; install the files on every node after each")
	f.StringSliceVar(&request.Remove, "remove", nil, "delete the files of these `nodes`, after cluster remove")
	f.StringVar(&request.Compose.Image, "compose", "", "also write a Compose file for each node, which runs this `image`")
	f.TextVar(&request.Compose.Memory, "compose-memory", budget.Size(0), "memory limit of a node's container, as a `size` such as 4GiB (default: "+prepare.DefaultComposeMemory.String()+")")
	f.StringVar(&request.Compose.Data, "compose-data", "", "keep a node's data in the subdirectory NAME of this `directory` on its machine, which the user 65532 must own (default, or none: a Docker volume)")
	f.StringVar(&request.Compose.Backups, "compose-backups", "", "back up every six hours into the subdirectory NAME of this `directory` on each machine, which the user 65532 must own (default, or none: no backups)")
	f.StringVar(&context, "context", "", "name of the context to save (default: that of the last run, or else the name of DIR)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if request.Dir = args[0]; strings.Contains(request.Dir, "=") {
			return exit.Usagef("the first argument must be a directory, but %s looks like a node", request.Dir)
		}
		for _, text := range args[1:] {
			request.Add.Nodes = append(request.Add.Nodes, prepare.ParseNode(text))
		}
		dir, err := filepath.Abs(request.Dir)
		if err != nil {
			return exit.Failure{Err: err}
		}
		return prepareCluster(c, request, cmp.Or(context, prepare.ContextName(request.Dir), filepath.Base(dir)))
	}
	return c
}

func prepareCluster(c *cobra.Command, request prepare.Request, context string) error {
	all, err := readContexts()
	if err != nil {
		return err
	}
	saved, known := all.Contexts[context]
	if known && !belongsTo(saved, request.Dir) {
		return exit.Usagef("the context %s belongs to another cluster, so nothing was written: choose another name with --context", context)
	}
	result, err := request.Run()
	switch {
	case errors.As(err, new(prepare.InputError)):
		return exit.UsageError{Text: err.Error()}
	case err != nil && len(result.Added)+len(result.Renewed) == 0:
		return exit.Failure{Err: fmt.Errorf("no node was prepared: %w", err)}
	case err != nil:
		return exit.Partly(err, "only some nodes were prepared; run the same command again")
	}
	notePrepared(c.ErrOrStderr(), request, result)
	// Update the addresses in the saved context (the CLI's connection settings for this cluster) only if they
	// are still node addresses. The operator may have replaced them with the address of a load balancer or a
	// forwarded port.
	previous := savedContext{API: prepare.Layout{Nodes: result.Previous}.API()}
	namesNodes := saved.API == "" || previous.listsAll(splitAddresses(saved.API))
	if namesNodes {
		saved.API = result.API()
	}
	if usesSystemCAs := known && saved.CA == "" && (!namesNodes || len(result.Outside) > 0); !usesSystemCAs {
		saved.CA = result.ContextCAs(saved.CA)
	}
	saved.Key = cmp.Or(saved.Key, prepare.AdminKey(request.Dir))
	all.Contexts[context] = saved
	if err := errors.Join(all.write(), prepare.SaveContextName(request.Dir, context)); err != nil {
		return exit.Partly(err, "the nodes were prepared, but the context was not saved")
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%sSaved the context %s. To use it, run: spoolraft context use %[2]s\n", describePrepared(request, result), context)
	return exit.OutputError(err)
}

// notePrepared tells the operator what was left out, and what still needs attention.
func notePrepared(w io.Writer, request prepare.Request, result prepare.Result) {
	for _, name := range result.Dropped {
		term.Notef(w, "the directory of node %s is missing, so the node was left out and got no certificate", name)
	}
	for _, dir := range result.Outside {
		term.Notef(w, "kept the certificate in %s, which this command did not issue; renew it with its issuer", dir)
	}
	if len(result.Outside) > 0 && len(result.Added) > 0 {
		term.Notef(w, "the new nodes have certificates from the cluster's CA; give them your own before you install them")
	}
	if request.Bootstrap != "" && len(result.Previous) > 0 {
		term.Notef(w, "an installed node keeps its bootstrap mode until it restarts with the new files")
	}
	if len(result.Unshared) > 0 && len(result.Added) > 0 {
		term.Notef(w, "the new nodes lack these settings and files, which differ between the other nodes: %s", strings.Join(result.Unshared, ", "))
	}
	if !result.SeparateKeys {
		term.Notef(w, "these nodes serve clients with a TLS key that can join the cluster; --renew --separate-keys prevents that")
	}
	if result.LeavesData {
		term.Notef(w, "these Compose files keep the data in a new place, where a node starts empty; if the cluster already runs, apply them with upgrade, which waits until each node has copied the data")
	}
	needsDirectories := len(result.Added) > 0 || request.Compose.Data != "" || request.Compose.Backups != ""
	for _, dir := range []string{result.Compose.Data, result.Compose.Backups} {
		if dir != "" && needsDirectories {
			term.Notef(w, "on the machine of each node NAME, first mount any disk for %s, and run: install -d -m 700 -o 65532 -g 65532 %[1]s/NAME", dir)
		}
	}
}

// describePrepared says what has changed, and how it gets to the machines.
func describePrepared(request prepare.Request, result prepare.Result) string {
	var b strings.Builder
	for _, change := range []struct {
		nodes []string
		text  string
	}{
		{result.Added, "Prepared %s in %s.\n"},
		{result.Renewed, "Renewed the certificates of %s in %s.\n"},
		{request.Remove, "Removed %s from %s.\n"},
	} {
		if len(change.nodes) > 0 {
			fmt.Fprintf(&b, change.text, strings.Join(change.nodes, ", "), filepath.Join(request.Dir, prepare.NodesDir))
		}
	}
	if !result.IsForChart() {
		b.WriteString("With deploy/cluster.sh, install_all copies the files, and upgrade applies new settings or a new release.\n")
	}
	return b.String() + afterCAStep[request.NewCA]
}

// afterCAStep says what the operator must do after each step in a change of the CA.
var afterCAStep = map[string]string{
	prepare.AddCA:    "Added a new CA to ca.crt. Give that file to every node and client, and then continue with --new-ca use.\n",
	prepare.UseCA:    "Once every node has its new keys and certificates, continue with --new-ca finish.\n",
	prepare.FinishCA: "Removed the old CA from ca.crt. Give that file to every node and client.\n",
}

// belongsTo reports whether saved connection settings belong to the cluster whose files were prepared in
// dir. They do if they have that directory's admin key or its CA certificates.
func belongsTo(saved savedContext, dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, prepare.NodesDir)); err != nil {
		return false // dir has no nodes yet, so the context belongs to another cluster even if it has the same CA.
	}
	ours := certs.BundleIn(filepath.Join(dir, certs.AuthorityFile))
	trustsOurs := len(ours) > 0 && bytes.HasPrefix(certs.ParseBundle([]byte(saved.CA)).PEM(), ours.PEM())
	return saved.Key != "" && saved.Key == prepare.AdminKey(dir) || trustsOurs
}
