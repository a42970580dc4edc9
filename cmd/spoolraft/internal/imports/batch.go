package imports

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/duetime"
)

var errNotSent = errors.New("not sent, because the import stopped at an earlier message")

func (im *importer) importBatch(ctx context.Context, stdin io.Reader, file string) error {
	text, err := textfile.ReadInput(stdin, file)
	if err != nil {
		return inputError(err)
	}
	var entries []entry
	early := 0 // exported messages whose copies are due before their originals
	var lost unkept
	err = parseBatch(text, func(item batchItem, line int) error {
		if err := item.VisibleAt.err; err != nil && !im.dropTimes {
			return fmt.Errorf("the field visibleAt %w; to ignore it, add --drop-times", err)
		}
		if im.dropProvenance {
			item.Provenance = nil
		}
		lost.add(item)
		e := entry{Message: item.message(), line: line, item: len(entries) + 1}
		if item.stillWaits() && !im.dropTimes {
			if im.keepTimes || !item.hasFailed() {
				e.DeliverAt = item.VisibleAt.Time
			} else {
				early++
			}
		}
		e.Handle = im.template.Handle
		if e.Key == "" && e.KeyHash == "" && im.template.Key != "" {
			e.Key = im.keys.ofContent(item.identity())
		}
		HashKey(&e.Message)
		entries = append(entries, e)
		return nil
	})
	if err == nil && len(entries) == 0 {
		err = text.ErrorAt(0, "found no items; expected %s", batchExample)
	}
	if err != nil {
		return inputError(err)
	}
	if early > 0 {
		term.Notef(im.report.stderr, "warning: the export has delayed messages (%d) in a backoff, whose copies are visible at once. With --keep-times, they wait until their times", early)
	}
	lost.warn(im.report.stderr)
	im.report.total = len(entries)
	ctx, stop := exit.UntilSignal(ctx)
	defer stop()
	unsent, err := im.send(ctx, entries)
	im.report.clearProgress()
	explainProvenance(im.report.stderr, entries, err)
	for _, e := range unsent { // --json prints a result for every item, even an unsent one.
		err = cmp.Or(err, im.report.printResult(e, client.Result{Err: errNotSent}))
	}
	return im.report.finish(err)
}

const batchExample = `{"items": [{"payload": "hello", "dedupString": "order-1"}]}`

// batchItem is an item of a send-batch request, or an exported message.
type batchItem struct {
	ID            string            `json:"id"`        // only in exports
	VisibleAt     itemTime          `json:"visibleAt"` // only in exports
	Retries       any               `json:"retries"`   // only in exports
	Reason        string            `json:"reason"`    // only in exports
	State         any               `json:"state"`     // only in exports
	MovedFrom     any               `json:"movedFrom"` // only in exports
	Topic         any               `json:"topic"`     // only in exports
	Provenance    []byte            `json:"provenance"`
	Payload       string            `json:"payload"`
	PayloadBase64 []byte            `json:"payloadBase64"`
	DedupString   string            `json:"dedupString"`
	DedupHash     string            `json:"dedupHash"`
	DelaySeconds  int               `json:"delaySeconds"`
	DeliverAt     itemTime          `json:"deliverAt"`
	Priority      int               `json:"priority"`
	Traceparent   string            `json:"traceparent"`
	Group         string            `json:"group"`
	Tenant        string            `json:"tenant"`
	Attributes    map[string]string `json:"attributes"`
}

func (item batchItem) payload() []byte { return append(item.PayloadBase64, item.Payload...) }

func (item batchItem) message() client.Message {
	return client.Message{
		Payload: item.payload(), Key: item.DedupString, KeyHash: item.DedupHash,
		Delay: time.Duration(item.DelaySeconds) * time.Second, Group: item.Group, Tenant: item.Tenant, Attributes: item.Attributes,
		DeliverAt: item.DeliverAt.Time, Priority: item.Priority, Provenance: item.Provenance,
		Traceparent: fsm.ParseTraceContext(item.Traceparent).String(), // The batch format ignores a malformed traceparent.
	}
}

// stillWaits reports whether an exported message has yet to become visible, and has no delay or time of its own.
func (item batchItem) stillWaits() bool {
	hasOwnTime := item.DelaySeconds > 0 || !item.DeliverAt.IsZero()
	return item.VisibleAt.After(time.Now()) && !hasOwnTime
}

// hasFailed tells a message in a backoff from one that was sent for later. A message that was released with a
// delay and no reason looks like the latter, and keeps its time, because run-now can undo that.
func (item batchItem) hasFailed() bool {
	retries, _ := strconv.ParseFloat(fmt.Sprint(item.Retries), 64) // A spreadsheet may have turned the number into text.
	return retries > 0 || item.Reason != ""
}

// itemTime is a time in any spelling that the API accepts.
type itemTime struct {
	time.Time
	err error
}

// UnmarshalJSON keeps its error for a caller that knows the field's name, and whether it matters.
func (t *itemTime) UnmarshalJSON(value []byte) error {
	var text string
	if err := json.Unmarshal(value, &text); err != nil || text != "" {
		t.Time, t.err = duetime.Parse(text)
	}
	return nil
}

// identity returns the bytes from which the item's deduplication key is derived if --dedup-key is given.
// They do not depend on how the JSON is formatted.
func (item batchItem) identity() (content []byte) {
	parts := []string{item.ID, item.Group, string(item.payload())}
	for _, name := range slices.Sorted(maps.Keys(item.Attributes)) {
		parts = append(parts, name, item.Attributes[name])
	}
	if item.Tenant != "" { // Omit an empty tenant, because the stored keys of such items have none.
		parts = append(parts, item.Tenant)
	}
	if !item.DeliverAt.IsZero() { // The space tells it from a tenant.
		parts = append(parts, fmt.Sprint("at ", item.DeliverAt.UnixMilli()))
	}
	for _, part := range parts {
		content = fmt.Appendf(content, "%d:%s", len(part), part)
	}
	return content
}

// listStart matches the start of a batch object or of a bare array, up to and including the opening
// bracket.
var listStart = regexp.MustCompile(`^\s*(\{\s*"items"\s*:\s*)?\[`)

// parseBatch validates each item in text and passes it to the function add. The text may be a batch
// object, a bare array, or a sequence of objects (JSON Lines).
func parseBatch(text textfile.Text, add func(item batchItem, line int) error) error {
	base, closing := 0, "" // where the decoder starts, and what must follow the last item
	if start := listStart.FindSubmatch(text.Data); start != nil {
		base, closing = len(start[0])-1, "]"
		if start[1] != nil {
			closing = "]}"
		}
	}
	d := json.NewDecoder(bytes.NewReader(text.Data[base:]))
	if closing != "" {
		_, _ = d.Token() // Skip the opening bracket.
	}
	offset := func() int { return base + int(d.InputOffset()) }
	for number, line, counted := 1, 1, 0; continuesList(text.Data[offset():]); number++ {
		var item batchItem
		before := offset()
		start := len(text.Data) - len(bytes.TrimLeft(text.Data[before:], ", \t\n"))
		err := d.Decode(&item)
		if isSyntaxError(err) { // Decode again to locate the error.
			if closing != "" {
				before = 0
			}
			return cmp.Or(text.JSONAt(before, new(json.RawMessage)), err)
		}
		if err = cmp.Or(checkItem(text.Data[start:offset()], item), err); err != nil {
			return text.ErrorAt(start, "item %d: %s", number, err)
		}
		line, counted = line+bytes.Count(text.Data[counted:start], []byte("\n")), start
		if err := add(item, line); err != nil {
			return text.ErrorAt(start, "item %d: %s", number, err)
		}
	}
	switch rest := bytes.Join(bytes.Fields(text.Data[offset():]), nil); {
	case string(rest) == closing:
		return nil
	case closing == "]}" && string(rest) == "],}":
		return text.JSON(new(json.RawMessage)) // Decoding the whole text gives an error that names the trailing comma.
	}
	end := offset()
	if rest := bytes.TrimLeft(text.Data[end:], jsonSpace); len(rest) > 0 {
		end = len(text.Data) - len(rest)
	}
	return text.ErrorAt(end, "the items end here, but the input is truncated or has more text; expected %s", batchExample)
}

const jsonSpace = " \t\r\n"

// continuesList reports whether another item follows. The result of [json.Decoder.More] for a truncated text depends on
// the version of Go.
func continuesList(rest []byte) bool {
	rest = bytes.TrimLeft(rest, jsonSpace)
	return len(rest) > 0 && rest[0] != ']' && rest[0] != '}'
}

func isSyntaxError(err error) bool {
	isTruncated := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return isTruncated || errors.As(err, new(*json.SyntaxError))
}

// deliveryFields describe an exported message's state in its old queue. An import ignores them.
var deliveryFields = []string{
	"id", "state", "retries", "createdAt", "visibleAt", "expiresAt", "lease", "leaseExpiresAt", "reason", "movedFrom", "topic", "publishId",
	"stableId", "firstId", "firstCreatedAt",
}

// checkItem validates an item by the API's rules, with two exceptions. An exported message may have the
// fields in deliveryFields. A deduplication key may be any text, because [HashKey] hashes a key that the
// API would reject.
func checkItem(raw []byte, item batchItem) error {
	if err := httpapi.CheckSendItem(raw); err == nil || raw[0] != '{' {
		return err
	}
	var kept [][]byte
	d := json.NewDecoder(bytes.NewReader(raw))
	for _, _ = d.Token(); d.More(); { // raw is valid JSON, so decoding cannot fail
		var value json.RawMessage
		name, _ := d.Token()
		_ = d.Decode(&value)
		switch {
		case exportedID.MatchString(item.ID) && slices.Contains(deliveryFields, name.(string)):
			continue
		case name == "attributesOmitted":
			return errors.New("the export lacks this message's attributes; export the queue with recv --json --count 1000 --per-group 1000, or remove attributesOmitted to import it without them")
		case name == "dedupString" && strings.TrimSpace(item.DedupString) != "" && httpapi.CheckSendItem(fmt.Appendf(nil, `{"payload":%s}`, value)) == nil:
			value = []byte(`"valid"`)
		}
		quoted, _ := json.Marshal(name)
		kept = append(kept, fmt.Appendf(nil, "%s:%s", quoted, value))
	}
	return httpapi.CheckSendItem(fmt.Appendf(nil, "{%s}", bytes.Join(kept, []byte(","))))
}

// exportedID matches the message id by which an item is known to come from export, recv or peek.
var exportedID = regexp.MustCompile(`^\d+-\d+$`)
