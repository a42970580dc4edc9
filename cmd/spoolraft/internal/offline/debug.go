package offline

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"math"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func debugCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "debug",
		Short:   "Inspect the data directory of a stopped node",
		Long:    `Inspect the data directory of a stopped node without changing it.`,
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
		Example: `  spoolraft debug log /var/lib/spoolraft`,
	}
	c.AddCommand(debugLogCommand())
	return c
}

// debugLogFlags holds the flags of the "debug log" command.
type debugLogFlags struct {
	from, to uint64
	replay   bool
	payloads bool
	json     bool
}

func debugLogCommand() *cobra.Command {
	var f debugLogFlags
	c := &cobra.Command{
		Use:   "log DIR",
		Short: "Print the replicated log in a data directory, command by command",
		Long: `Print the replicated log in a data directory: the commands that every node applies, in
order. The node must be stopped, and the directory is not changed. Damaged parts are
reported, and the rest is printed.

With --replay, each command is printed with its result, and each entry with a digest of the
state after it. Two nodes whose digests differ at the same index have different states. If the
log was compacted, results begin after the oldest snapshot. A replay to the end of the log
also checks every payload file, and names damaged messages.

For a payload, the command prints its length and the first 8 bytes of its SHA-256 in hex.
The last entries of a log may be uncommitted.

The exit code is 1 if the directory is damaged or unreadable.`,
		Example: `  spoolraft debug log /var/lib/spoolraft
  spoolraft debug log data/1 --replay --from 1200 --to 1210
  spoolraft debug log data/1 --replay --json | jq 'select(.kind == "batch") | .commands[]'`,
		Args: func(c *cobra.Command, given []string) error {
			if len(given) != 1 {
				return exit.Usagef("wrong number of arguments (%d); usage: %s", len(given), c.UseLine())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if f.to > 0 && f.from > f.to {
				return exit.Usagef("--from is above --to")
			}
			return f.run(c, args[0])
		},
	}
	flags := c.Flags()
	flags.Uint64Var(&f.from, "from", 0, "index of the first entry to print (default: the start of the log)")
	flags.Uint64Var(&f.to, "to", 0, "index of the last entry to print (default: the end of the log)")
	flags.BoolVar(&f.replay, "replay", false, "replay the log and print the result of each command")
	flags.BoolVar(&f.payloads, "payloads", false, "print payloads")
	flags.BoolVar(&f.json, "json", false, "print one line of JSON per entry, and then one with a summary")
	return c
}

func (f *debugLogFlags) run(c *cobra.Command, dir string) error {
	i, err := storage.Inspect(dir)
	if err != nil {
		return exit.Failure{Err: err}
	}
	defer i.Close()
	to := f.to
	if to == 0 {
		to = math.MaxUint64
	}
	entries := i.Entries(f.from, to)
	if f.replay {
		limitMemory()
		entries = i.Replay(f.from, to)
	}
	print := f.printTable
	if f.json {
		print = f.printLines
	}
	line := newProgressLine(c.ErrOrStderr())
	if !term.IsTerminal(c.OutOrStdout()) { // Show progress only if the output is redirected, because rows would overwrite the progress line.
		i.Progress = line.show
	}
	err = print(c, i, entries)
	if line.clear(); err != nil {
		return exit.Failure{Err: fmt.Errorf("the output could not be written: %w", err)}
	}
	return reportDamage(c.ErrOrStderr(), i.Damages())
}

// reportDamage prints each part of the data directory that could not be read, with the reason. It returns
// an error unless damages is empty.
func reportDamage(out io.Writer, damages []storage.Damage) error {
	damaged, unreadable := false, false
	for _, d := range damages {
		why := "not read"
		if d.Unreadable {
			unreadable = true
		} else if !d.Later {
			why, damaged = "damaged", true
		}
		fmt.Fprintf(out, "%s: %s\n", why, d)
	}
	switch {
	case damaged:
		return exit.Failure{Err: errors.New("the directory is damaged, see above. Nothing was changed")}
	case unreadable:
		return exit.Failure{Err: errors.New("some files could not be read, but they may be intact: check the disk, its mount and the permissions. Nothing was changed")}
	case len(damages) > 0:
		return exit.Failure{Err: errors.New("the directory was written by a later version, see above. Nothing was changed")}
	}
	return nil
}

// summary is the last line that the "debug log" command prints.
type summary struct {
	NodeID     string   `json:"nodeId"`
	InstanceID string   `json:"instanceId"`
	ClusterID  string   `json:"clusterId"`
	First      uint64   `json:"first"` // the index of the first log entry
	Last       uint64   `json:"last"`
	Index      uint64   `json:"index,omitempty"` // the index of the last replayed entry
	Hash       string   `json:"hash,omitempty"`  // the state's digest after that entry
	Damages    []string `json:"damages,omitempty"`
}

func summarize(i *storage.Inspection, last storage.LogEntry) summary {
	s := summary{NodeID: i.NodeID, InstanceID: i.InstanceID, ClusterID: i.ClusterID}
	s.First, s.Last = i.Bounds()
	if last.Replayed {
		s.Index, s.Hash = last.Index, hashText(last.Hash)
	}
	for _, d := range i.Damages() {
		s.Damages = append(s.Damages, d.String())
	}
	return s
}

func hashText(hash uint64) string { return fmt.Sprintf("%016x", hash) }

// printLines prints one line of JSON per entry, followed by a summary.
func (f *debugLogFlags) printLines(c *cobra.Command, i *storage.Inspection, entries iter.Seq[storage.LogEntry]) error {
	return buffered(c.OutOrStdout(), func(out lineWriter) error {
		var last storage.LogEntry
		for e := range entries {
			if e.Replayed {
				last = e
			}
			if err := out.json(describeEntry(e, f.payloads)); err != nil {
				return err
			}
		}
		return out.json(struct {
			Summary summary `json:"summary"`
		}{summarize(i, last)})
	})
}
