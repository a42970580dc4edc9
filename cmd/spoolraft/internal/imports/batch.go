package imports

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/httpapi"
)

var errNotSent = errors.New("not sent, because the import stopped at an earlier message")

func (im *importer) importBatch(ctx context.Context, stdin io.Reader, file string) error {
	text, err := textfile.ReadInput(stdin, file, textfile.MaxDataBytes())
	if err != nil {
		return inputError(err)
	}
	var entries []entry
	early := 0 // exported messages whose copies are due before their originals
	var lost unkept
	err = parseBatch(text, func(item batchItem, line int) error {
		if err := item.visibleAtErr; err != nil && !im.dropTimes {
			return fmt.Errorf("the field visibleAt %w; to ignore it, add --drop-times", err)
		}
		if im.dropProvenance {
			item.Provenance = nil
		}
		lost.add(item)
		e := entry{Message: item.Message, line: line, item: len(entries) + 1}
		if item.stillWaits() && !im.dropTimes {
			if im.keepTimes || !item.hasFailed() {
				e.DeliverAt = item.visibleAt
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
	// The API's rules have their own messages for repeated names and invalid Unicode.
	d := jsontext.NewDecoder(bytes.NewBuffer(text.Data[base:]), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if closing != "" {
		_, _ = d.ReadToken() // Skip the opening bracket.
	}
	offset := func() int { return base + int(d.InputOffset()) }
	for number, line, counted := 1, 1, 0; continuesList(text.Data[offset():]); number++ {
		before := offset()
		start := len(text.Data) - len(bytes.TrimLeft(text.Data[before:], ", \t\n"))
		item, err := readItem(d, text.Data[base:])
		if isSyntaxError(err) { // Decode again to locate the error.
			if closing != "" {
				before = 0
			}
			return cmp.Or(text.JSONAt(before, new(json.RawMessage)), err)
		}
		if err != nil {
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

// readItem reads and validates the next item. The decoder's input is data.
func readItem(d *jsontext.Decoder, data []byte) (batchItem, error) {
	if d.PeekKind() != '{' {
		value, err := readValue(d, data)
		return batchItem{}, cmp.Or(err, httpapi.CheckSendItem(value))
	}
	_, _ = d.ReadToken() // Skip the opening brace.
	fields := make([]field, 0, usualFields)
	for d.PeekKind() != '}' {
		name, err := readValue(d, data)
		if err != nil {
			return batchItem{}, err
		}
		value, err := readValue(d, data)
		if err != nil {
			return batchItem{}, err
		}
		fields = append(fields, field{unquote(name), name, value})
	}
	if _, err := d.ReadToken(); err != nil {
		return batchItem{}, err
	}
	return itemOf(fields)
}

// usualFields is enough for most exported messages.
const usualFields = 16

// readValue returns the next value as a part of data, because the decoder's own result is valid only until its next call.
func readValue(d *jsontext.Decoder, data []byte) (jsontext.Value, error) {
	value, err := d.ReadValue()
	end := int(d.InputOffset())
	return data[end-len(value) : end], err
}

func isSyntaxError(err error) bool {
	return errors.Is(err, io.EOF) || errors.As(err, new(*jsontext.SyntacticError))
}

const jsonSpace = " \t\r\n"

// continuesList reports whether another item follows.
func continuesList(rest []byte) bool {
	rest = bytes.TrimLeft(rest, jsonSpace)
	return len(rest) > 0 && rest[0] != ']' && rest[0] != '}'
}
