package offline

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/snapshot"
)

// BackupVerifyCommand returns "spoolraft backup verify".
func BackupVerifyCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "verify FILE|-",
		Short: "Check that a backup can be restored",
		Long: `Check that a backup can be restored, and print a summary of its contents. This needs no
server and no disk space, and no more memory than a node that holds the same data. Messages
whose payloads were damaged when the backup was made are listed on standard error.
With -, the backup is read from standard input. Like restore, this needs a release that
knows the backup's format, such as the one that the cluster runs.

Exit codes: 0 if the backup can be restored; 1 if it is damaged or from a newer version.`,
		Example: `  spoolraft backup verify cluster.backup
  spoolraft backup - | spoolraft backup verify -`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.RunE = func(c *cobra.Command, args []string) error {
		m, s, err := readBackup(c, args[0], forget)
		if err != nil {
			return exit.Failure{Err: err}
		}
		lost := snapshot.LeftOut(m)
		WarnOfLosses(c.ErrOrStderr(), lost)
		if asJSON {
			return term.PrintJSON(c.OutOrStdout(), NewBackupLine(args[0], s, lost))
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), "%s is whole: %s\n", sourceName(args[0]), BackupContents(s))
		return exit.OutputError(err)
	}
	return c
}

// readBackup loads the state machine from a backup in one pass. While loading, it calls the function spill
// to move payloads out of memory.
func readBackup(c *cobra.Command, path string, spill func(*fsm.Machine) error) (*fsm.Machine, snapshot.Summary, error) {
	source, err := openBackup(c, path)
	if err != nil {
		return nil, snapshot.Summary{}, err
	}
	defer source.Close()
	return loadBackup(c, path, source, "restored", func(r io.Reader) (*fsm.Machine, snapshot.Summary, error) { return snapshot.Load(r, nil, spill) })
}

// loadBackup calls load with an open backup, and shows the progress. Its errors say that the backup cannot be
// used for the purpose, such as "restored".
func loadBackup(c *cobra.Command, path string, source io.Reader, purpose string, load func(io.Reader) (*fsm.Machine, snapshot.Summary, error)) (*fsm.Machine, snapshot.Summary, error) {
	buffered := bufio.NewReader(source)
	if err := checkUnwrapped(buffered); err != nil {
		return nil, snapshot.Summary{}, fmt.Errorf("%s cannot be %s: %w", sourceName(path), purpose, err)
	}
	limitMemory()
	line, size := newProgressLine(c.ErrOrStderr()), backupSize(c, path)
	defer line.clear()
	watched := &watchedReader{ctx: c.Context(), r: buffered, progress: func(read int64) { line.show("reading the backup", read, size) }}
	m, s, err := load(watched)
	switch {
	case err == nil:
		return m, s, nil
	case c.Context().Err() != nil:
		return nil, s, context.Cause(c.Context())
	case storage.IsNoSpace(err):
		return nil, s, err
	}
	return nil, s, fmt.Errorf("%s cannot be %s: %w", sourceName(path), purpose, err)
}

// openBackup opens a file or standard input.
func openBackup(c *cobra.Command, path string) (io.ReadCloser, error) {
	if path == term.StandardStream {
		return io.NopCloser(c.InOrStdin()), nil
	}
	return os.Open(path)
}

// backupSize returns 0 if the size is unknown, as for a pipe.
func backupSize(c *cobra.Command, path string) int64 {
	info, err := os.Stat(path)
	if stdin, ok := c.InOrStdin().(*os.File); ok && path == term.StandardStream {
		info, err = stdin.Stat()
	}
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	return info.Size()
}

func sourceName(path string) string {
	if path == term.StandardStream {
		return "the backup on standard input"
	}
	return path
}

func restoreCommand() *cobra.Command {
	var (
		to     storage.Restoration
		choice keyChoice
	)
	c := &cobra.Command{
		Use:   "restore FILE|- [--node-id NAME] [--data DIR]",
		Short: "Create a new cluster from a backup",
		Long: `Create a new cluster from a backup. The command writes the data directory of the first
node. Start that node with the same --data, then start the others with empty directories.
With -, the backup is read from standard input.

Messages, deduplication keys, spools and channels are restored as of the backup. Delays
and retention periods that have ended since take effect when the node starts. All leases
end, and their messages are delivered again.

The node serves only if it finds no other cluster at its --join addresses. Its channels use the
same Kafka groups, Redis keys and HTTP servers as the old cluster's, and the command lists them.
For a drill, give --isolated, which makes a single node that reaches none of them.

API keys that the replaced data has revoked stay revoked. The backup's valid keys are restored
if that data still has them, is intact, is from the same cluster and is not older than the backup.
Otherwise, as with an empty directory, the command lists them and restores nothing until you
give --with-keys or --without-keys.

The command needs about as much free disk space as the backup's size.

To replace a cluster in place, stop all its nodes, restore with --force on one, run cluster
reset on the others, and start them all as before. The old data is kept in DIR/replaced-TIME,
and no node starts on it. After a crash, run the command again.`,
		Example: `  spoolraft restore cluster.backup --node-id n1 --data /var/lib/spoolraft
  spoolraft backup - | spoolraft restore - --isolated --without-keys --node-id drill --data drill`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	f.StringVar(&to.NodeID, "node-id", "", "name of the first node (env SPOOLRAFT_NODE_ID; default: that of the installed systemd service)")
	f.StringVar(&to.LogStore, "log-store", "", "Raft log store that the node will use: wal or bolt (env SPOOLRAFT_LOG_STORE; default: that of the replaced data, or wal)")
	f.BoolVar(&choice.with, "with-keys", false, "restore the backup's valid API keys, even those that may have been revoked since")
	f.BoolVar(&choice.without, "without-keys", false, "leave out all of the backup's valid API keys")
	c.MarkFlagsMutuallyExclusive("with-keys", "without-keys")
	f.BoolVarP(&to.Replace, "force", "f", false, "replace the old cluster, and move the directory's data aside")
	f.BoolVar(&to.Isolated, "isolated", false, "make a copy for a drill, which contacts no other node and no outside system; needs --data")
	return onData(c, func(c *cobra.Command, dir string) error {
		if to.Isolated && !f.Changed("data") {
			return exit.Usagef("--isolated needs --data, so that the copy does not take the place of a real node")
		}
		node := nodeOn(dir)
		to.LogStore = cmp.Or(to.LogStore, node.LogStore)
		if to.DataDir, to.NodeID = dir, cmp.Or(to.NodeID, node.ID); to.NodeID == "" {
			return exit.Usagef("--node-id and --data are required: they name the first node and its new data directory")
		}
		ctx, stop := exit.UntilSignal(c.Context())
		defer stop()
		c.SetContext(ctx)
		var (
			s     snapshot.Summary
			notes string
			size  = uint64(backupSize(c, f.Arg(0)))
		)
		made, aside, err := to.RestoreFrom(ctx, func(spill func(*fsm.Machine) error) (m *fsm.Machine, err error) {
			if err := checkRoom(dir, size); err != nil {
				return nil, err
			}
			replaced := readReplacedKeys(c, to) // This comes first, so that the two states are never in memory together.
			if m, s, err = readBackup(c, f.Arg(0), spill); err != nil {
				return nil, err
			}
			notesOnKeys, err := restoreKeys(c.ErrOrStderr(), m, replaced, choice, time.Now())
			if err != nil {
				return nil, err
			}
			notes = notesOn(m, time.Now()) + notesOnChannels(m, to.Isolated) + notesOnKeys
			return m, nil
		})
		if err != nil {
			return notReplaced("nothing was restored", withWaysToRoom(err, dir, size))
		}
		notes += noteOnAside(dir, aside)
		next := "Then start the others with empty directories, or after spoolraft cluster reset."
		if to.Isolated {
			next = "It is an isolated copy, which contacts no other node and no outside system. Give it its own --http address."
		}
		_, err = fmt.Fprintf(c.OutOrStdout(), `Restored from %s.
%sThe cluster %s was made in %s. Start its node with start_node, or as you usually do:

  spoolraft serve --node-id %s --data %s ...

%s
`, BackupContents(s), notes, made, to.DataDir, to.NodeID, to.DataDir, next)
		return exit.OutputError(err)
	})
}

// notesOn returns the warnings that the operator should read before starting the restored node.
func notesOn(m *fsm.Machine, now time.Time) (notes string) {
	if n := expiredBy(m, now); n > 0 {
		notes = fmt.Sprintf("%d of the messages are past their retention and will expire when the node starts.\n", n)
	}
	if lost := snapshot.LeftOut(m); len(lost) > 0 {
		notes += "These messages were not restored, because their payloads were damaged when the backup was made:\n" + listLosses(lost)
	}
	schedules := len(m.Read(m.NowMs(), fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ScheduleDocument, Limit: fsm.MaxDocuments}).Documents)
	if schedules > 0 {
		notes += "The backup's schedules will run in the new cluster. Ticks since the backup can be sent again, with the same spoolraft.tick.\n"
	}
	return notes
}

// expiredBy counts the messages whose retention has ended since the backup.
func expiredBy(m *fsm.Machine, now time.Time) uint64 {
	count := func(nowMs int64) (messages uint64) {
		for _, s := range m.ImageAt(nowMs).Read(fsm.Query{Kind: fsm.QuerySpools, Limit: fsm.MaxSpools}).Spools {
			messages += s.Messages
		}
		return messages
	}
	return count(m.NowMs()) - count(now.UnixMilli())
}
