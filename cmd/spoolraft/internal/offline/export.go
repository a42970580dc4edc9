package offline

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/snapshot"
)

const exportBufferBytes = 256 << 10

// Selection says which messages to export.
type Selection struct {
	Spool, Queue string
	States       []fsm.MessageState       // empty for all
	Live         map[fsm.Fingerprint]bool // the fingerprints of the stable ids to leave out; may be nil
}

// exportTally records what became of the selected messages.
type exportTally struct {
	written, live int
	lost          snapshot.Losses
	unread        error // why the first of the lost payloads could not be read
}

// Export writes one line for each selected message, and reports on the others. It returns the number of lines.
func (s *Source) Export(stdout, stderr io.Writer, of Selection) (int, error) {
	q, found := s.queue(of.Spool, of.Queue)
	if !found {
		missing := fmt.Errorf("the source has no queue %q in the spool %q. Leave out the queue's name to list its queues", of.Queue, of.Spool)
		if err := s.Incomplete(); err != nil {
			return 0, fmt.Errorf("%v. Also, %w", missing, err)
		}
		return 0, exit.Failure{Err: missing}
	}
	tally, err := s.write(stdout, stderr, q, of)
	if err != nil {
		return tally.written, exit.OutputError(err)
	}
	term.Notef(stderr, "exported %d of %d messages, from %s", tally.written, q.Len(), s)
	if of.Live != nil {
		term.Notef(stderr, "left out the messages that are still live (%d)", tally.live)
	}
	if q.Summary().Settings.Coalesce != 0 {
		term.Notef(stderr, "warning: this queue coalesces. Import into one that does not, because an imported message can replace a newer one of its group")
	}
	return tally.written, cmp.Or(s.Incomplete(), tally.reportLosses(stderr))
}

func (s *Source) queue(spool, name string) (fsm.SavedQueue, bool) {
	for q := range s.m.Image().Queues() {
		if r := q.Summary(); r.Spool == spool && r.Name == name {
			return q, true
		}
	}
	return fsm.SavedQueue{}, false
}

// write keeps the order in which the messages were stored, which is also the order of each group.
func (s *Source) write(stdout, stderr io.Writer, q fsm.SavedQueue, of Selection) (tally exportTally, err error) {
	progress, toTerminal := newProgressLine(stderr), term.IsTerminal(stdout)
	defer progress.clear()
	out := bufio.NewWriterSize(stdout, exportBufferBytes)
	var line []byte
	var seen int64
	for a := range q.Contents(s.m.NowMs()) {
		if seen++; !toTerminal { // Messages would overwrite the progress line.
			progress.show("exporting", seen, int64(q.Len()))
		}
		if len(of.States) > 0 && !slices.Contains(of.States, a.Messages[0].State) {
			continue
		}
		if len(of.Live) > 0 && of.Live[fsm.FingerprintOf(httpapi.StableID(&a))] {
			tally.live++
			continue
		}
		if err := a.Load(); err != nil {
			tally.lost.Add(of.Spool, of.Queue, a.Messages[0].ID, backlog.PathOf(a.Unread()[0].In))
			tally.unread = cmp.Or(tally.unread, err)
			continue
		}
		if line = append(httpapi.AppendExported(line[:0], &a), '\n'); toTerminal {
			line = []byte(term.Visible(string(line)))
		}
		if _, err := out.Write(line); err != nil {
			return tally, err
		}
		tally.written++
	}
	return tally, out.Flush()
}

// reportLosses lists the messages without a payload, and returns an error if there are any.
func (t exportTally) reportLosses(stderr io.Writer) error {
	if len(t.lost) == 0 {
		return nil
	}
	term.Notef(stderr, "the payloads of these messages cannot be read, so the export lacks them, and any ordered groups have gaps:")
	fmt.Fprint(stderr, term.Visible(listLosses(t.lost)))
	advice := "Another node's directory or another backup may have them"
	if !errors.Is(t.unread, fsm.ErrBadCopy) {
		advice = "They may be intact, so check the disk, its mount and the permissions"
	}
	return exit.Partly(t.unread, "the export lacks messages (%d), see above. %s. Cause", t.lost.Messages(), advice)
}
