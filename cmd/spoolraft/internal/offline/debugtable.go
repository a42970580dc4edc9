package offline

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
)

// lineWriter is buffered output that can write a value as a line of JSON.
type lineWriter struct{ *bufio.Writer }

func buffered(to io.Writer, write func(lineWriter) error) error {
	out := lineWriter{bufio.NewWriterSize(to, 64<<10)}
	if err := write(out); err != nil {
		return err
	}
	return out.Flush()
}

func (w lineWriter) json(v any) error {
	line, err := json.Marshal(v)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s\n", line)
	}
	return err
}

// rowsAligned is how many table rows are buffered and aligned at a time, so that a long table need not be
// held in memory.
const rowsAligned = 500

// printTable prints a row for each command.
func (f *debugLogFlags) printTable(c *cobra.Command, i *storage.Inspection, entries iter.Seq[storage.LogEntry]) error {
	return buffered(c.OutOrStdout(), func(out lineWriter) error {
		t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, strings.Join(f.columns(), "\t"))
		var last storage.LogEntry
		rows := 0
		for e := range entries {
			if e.Replayed {
				last = e
			}
			for _, row := range f.rows(describeEntry(e, f.payloads)) {
				fmt.Fprintln(t, strings.Join(row, "\t"))
				if rows++; rows%rowsAligned == 0 {
					if err := t.Flush(); err != nil {
						return err
					}
				}
			}
		}
		if err := t.Flush(); err != nil {
			return err
		}
		return writeSummary(out, summarize(i, last))
	})
}

func writeSummary(out io.Writer, s summary) error {
	text := fmt.Sprintf("node %s, cluster %s: entries %d to %d", term.OrDash(s.NodeID), term.OrDash(s.ClusterID), s.First, s.Last)
	if s.Hash != "" {
		text += fmt.Sprintf("; the state after entry %d has the digest %s", s.Index, s.Hash)
	}
	_, err := fmt.Fprintln(out, text)
	return err
}

func (f *debugLogFlags) columns() []string {
	columns := []string{"INDEX", "TERM", "TIME", "COMMAND", "QUEUE", "KEY", "BYTES", "DIGEST", "DETAIL"}
	if f.replay {
		columns = append(columns, "RESULT")
	}
	return columns
}

// rows returns the table rows for one entry, one per command.
func (f *debugLogFlags) rows(l logLine) (rows [][]string) {
	at := l.AppendedAt
	if l.LogTime != nil {
		at = l.LogTime
	}
	add := func(cells ...string) {
		row := append([]string{fmt.Sprint(l.Index), fmt.Sprint(l.Term), momentText(at)}, cells...)
		for len(row) < len(f.columns()) {
			row = append(row, "-")
		}
		rows = append(rows, row)
	}
	switch {
	case l.Kind == storage.EntryDamaged, l.Kind == storage.EntryLater:
		add(strings.ToUpper(l.Kind), "-", "-", "-", "-", l.Damage)
	case l.Kind == storage.EntryBatch && len(l.Commands) == 0:
		add("time")
	case l.Kind != storage.EntryBatch:
		add(l.Kind, "-", "-", "-", "-", term.OrDash(strings.Join(l.Members, ", ")))
	}
	for _, c := range l.Commands {
		size := "-"
		if c.PayloadBytes != nil {
			size = fmt.Sprint(*c.PayloadBytes)
		}
		cells := []string{c.Op, queueText(c), term.OrDash(c.Fingerprint), size, term.OrDash(c.PayloadDigest), term.OrDash(strings.Join(details(c), " "))}
		if f.replay {
			cells = append(cells, resultText(c.Result))
		}
		add(cells...)
	}
	return rows
}

func momentText(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Format("2006-01-02T15:04:05.000Z07:00")
}

// queueText returns the queue's name, prefixed with the spool unless that is the default spool.
func queueText(c commandLine) string {
	if c.Spool != "" && c.Spool != fsm.DefaultSpool {
		return c.Spool + "/" + term.OrDash(c.Queue)
	}
	return term.OrDash(c.Queue)
}

// details formats the fields that only some commands have.
func details(c commandLine) (d []string) {
	if c.Topic != "" {
		d = append(d, "topic "+c.Topic)
	}
	if t := c.Token; t != nil {
		d = append(d, fmt.Sprintf("%s %s.%d", t.Sort, t.ID, t.Moves))
	}
	if c.DelaySeconds > 0 {
		d = append(d, "delay "+term.Span(int(c.DelaySeconds)))
	}
	if c.DeliverAtMs > 0 {
		d = append(d, "at "+time.UnixMilli(c.DeliverAtMs).UTC().Format(time.RFC3339Nano))
	}
	if c.Priority > 0 {
		d = append(d, fmt.Sprint("priority ", c.Priority))
	}
	if c.Tenant != "" {
		d = append(d, fmt.Sprintf("tenant %q", c.Tenant))
	}
	if c.Group != "" {
		d = append(d, fmt.Sprintf("group %q", c.Group))
	}
	if c.Version > 0 {
		d = append(d, fmt.Sprint(c.Version))
	}
	if c.Max > 0 {
		d = append(d, fmt.Sprintf("up to %d", c.Max))
	}
	for _, s := range []string{c.Name, c.Mode, c.UID, c.ClusterID} {
		if s != "" {
			d = append(d, s)
		}
	}
	for _, v := range []map[string]any{c.Settings, c.Quotas} {
		if text, err := json.Marshal(v); err == nil && len(v) > 0 {
			d = append(d, string(text))
		}
	}
	if c.Payload != nil {
		d = append(d, fmt.Sprintf("%q", c.Payload))
	}
	return d
}

func resultText(r *resultLine) string {
	if r == nil {
		return "-"
	}
	text := r.Outcome
	for _, s := range []string{r.Kind, r.ID, strings.Join(r.IDs, ", ")} {
		if s != "" {
			text += " " + s
		}
	}
	if r.Retries != nil && *r.Retries > 0 {
		text += fmt.Sprintf(", retries %d", *r.Retries)
	}
	return text
}
