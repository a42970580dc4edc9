package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// Flags holds the flags that make the send and publish commands read many messages from one input.
type Flags struct {
	lines, batch, raw    bool
	keepTimes, dropTimes bool
	dropProvenance       bool
	force                bool

	RepeatsTimeouts bool // whether the user has left the limits on retries at their defaults; see [importer.sendOrRepeat]
}

// Many reports whether the flags ask for an import.
func (m Flags) Many() bool { return m.lines || m.batch }

// Batch reports whether the input is JSON, whose items can have their own deduplication keys.
func (m Flags) Batch() bool { return m.batch }

// Add defines the flags.
func (m *Flags) Add(f *pflag.FlagSet) {
	f.BoolVar(&m.lines, "lines", false, "send each non-blank line of the input as a message")
	f.BoolVar(&m.batch, "batch", false, "send the messages in a JSON batch, or in the output of export, recv --json or peek --json")
	f.BoolVar(&m.keepTimes, "keep-times", false, "with --batch, keep the backoffs of exported messages too, and not only the times of those that were sent for later")
	f.BoolVar(&m.dropTimes, "drop-times", false, "with --batch, make exported messages visible at once, even those that were sent for later")
	f.BoolVar(&m.dropProvenance, "drop-provenance", false, "with --batch, import exported messages without their topics, SNS notifications and SQS fields")
	f.BoolVar(&m.force, "force", false, "with --lines or --batch, go ahead even if a queue coalesces, so that messages replace each other")
	f.BoolVar(&m.raw, "raw", false, "with --lines, send each non-empty line byte for byte, without decoding it as text")
}

// Check rejects incompatible flags. The parameter template holds the values of the flags that apply to
// every message.
func (m Flags) Check(args []string, template client.Message, asJSON bool) error {
	switch {
	case m.raw && !m.lines:
		return exit.Usagef("--raw requires --lines; a single payload is always sent byte for byte")
	case m.keepTimes && !m.batch:
		return exit.Usagef("--keep-times requires --batch")
	case m.dropTimes && !m.batch:
		return exit.Usagef("--drop-times requires --batch")
	case m.dropProvenance && !m.batch:
		return exit.Usagef("--drop-provenance requires --batch")
	case m.dropTimes && m.keepTimes:
		return exit.Usagef("use --keep-times or --drop-times, not both")
	case m.force && !m.Many():
		return exit.Usagef("--force requires --lines or --batch")
	case !m.Many():
		return nil
	case m.lines && m.batch:
		return exit.Usagef("use --lines or --batch, not both")
	case len(args) > 1:
		return exit.Usagef("--lines and --batch read from --file or standard input, not from an argument")
	case template.KeyHash != "":
		return exit.Usagef("--dedup-hash identifies a single message; use --dedup-key for an import")
	case template.Handle && !asJSON:
		return exit.Usagef("--handle requires --json in an import")
	case m.batch && (template.Delay != 0 || template.Group != "" || template.Tenant != "" || template.Attributes != nil):
		return exit.Usagef("--delay, --group, --tenant and --attribute do not apply to --batch; set them in each item")
	case m.batch && (!template.DeliverAt.IsZero() || template.Priority != 0):
		return exit.Usagef("--deliver-at and --priority do not apply to --batch; set deliverAt and priority in each item")
	}
	return nil
}

// These constants limit the size of one batch request.
const (
	batchItems       = 1000
	importBatchBytes = 8 << 20
)

// entry is a message and its position in the input.
type entry struct {
	client.Message
	line int
	item int // the item's number in a batch file, because several items may be on one line; 0 for --lines
}

func (e entry) position() string {
	if e.item == 0 {
		return fmt.Sprintf("line %d", e.line)
	}
	return fmt.Sprintf("item %d (line %d)", e.item, e.line)
}

// Target is the queue or topic that gets the messages.
type Target struct {
	Name    string
	IsTopic bool
}

// importer sends the messages of one input in order.
type importer struct {
	Flags
	api      *client.Client
	to       Target
	template client.Message
	keys     importKeys
	report   importReport
}

// Run sends many messages from one input, for the flags --lines and --batch.
func Run(c *cobra.Command, api *client.Client, to Target, file string, flags Flags, template client.Message, asJSON bool) error {
	im := importer{
		Flags: flags, api: api, to: to, template: template,
		keys:   newImportKeys(template.Key),
		report: importReport{stdout: c.OutOrStdout(), stderr: c.ErrOrStderr(), json: asJSON},
	}
	if flags.batch {
		return im.importBatch(c.Context(), c.InOrStdin(), file)
	}
	if template.Key != "" && template.Tenant != "" {
		im.keys = newImportKeys(template.Key + " for " + template.Tenant)
	}
	return im.importLines(c.Context(), c.InOrStdin(), file)
}

// send sends entries in as few requests as possible. It returns an error if the import must
// stop, along with the entries that it has not sent.
func (im *importer) send(ctx context.Context, entries []entry) (unsent []entry, stop error) {
	// After a signal, give the request in flight exit.StopGrace to finish, so that its outcome is known.
	inFlight, cancel := exit.Outlive(ctx, exit.StopGrace)
	defer cancel()
	for len(entries) > 0 && stop == nil {
		if ctx.Err() != nil {
			return entries, context.Cause(ctx)
		}
		messages := nextRequest(entries)
		results, err := im.sendOrRepeat(inFlight, messages)
		if len(results) == 0 {
			return entries, err
		}
		for i, result := range results {
			if stop == nil && result.Err != nil && !affectsOnly(messages[i], result.Err) {
				stop = result.Err
			}
		}
		stop = cmp.Or(im.report.record(entries, results), context.Cause(ctx), stop)
		entries = entries[len(results):]
	}
	return entries, stop
}

func (im *importer) sendBatch(ctx context.Context, messages []client.Message) ([]client.Result, error) {
	for i := range messages {
		messages[i].RefuseLosses = !im.force
	}
	if im.to.IsTopic {
		return im.api.PublishBatch(ctx, im.to.Name, messages)
	}
	return im.api.SendBatch(ctx, im.to.Name, messages)
}

// nextRequest returns the leading messages that fit into one request.
func nextRequest(entries []entry) []client.Message {
	messages := make([]client.Message, 0, min(len(entries), batchItems))
	size := 0
	for _, e := range entries[:cap(messages)] {
		if size += len(e.Payload); size > importBatchBytes && len(messages) > 0 {
			break
		}
		messages = append(messages, e.Message)
	}
	return messages
}

// affectsOnly reports whether the rejection err affects only the message m, so that the import can
// continue. It reports false for a message in a group, because continuing would store later messages of
// the group ahead of m.
func affectsOnly(m client.Message, err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return m.Group == "" && ok && e.Status == http.StatusRequestEntityTooLarge
}
