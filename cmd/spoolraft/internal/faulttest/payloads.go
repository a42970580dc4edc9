package faulttest

import (
	"context"
	"fmt"
	"os"
	"sort"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// payloadReader finds the user's lines in stored payloads. It is safe for concurrent use.
type payloadReader struct {
	options *Options
	lines   lineSet
	decoded sync.Map // the content of each payload that --decode has read, because most cases store the same ones
}

// content is what a payload carries.
type content struct {
	text    string // the payload, or what --decode has printed for it
	lines   []string
	failure error // of --decode
}

func newPayloadReader(o *Options) *payloadReader {
	return &payloadReader{options: o, lines: newLineSet(o.Lines)}
}

func (r *payloadReader) read(ctx context.Context, payload []byte) content {
	if r.options.Decode == "" {
		text := strings.TrimSuffix(string(payload), "\n")
		return content{text: text, lines: r.lines.inPayload(text)}
	}
	if known, ok := r.decoded.Load(string(payload)); ok {
		return known.(content)
	}
	output, err := r.options.shell(ctx, "--decode", r.options.Decode, command{env: os.Environ(), input: payload})
	if err != nil {
		return content{text: string(payload), failure: err}
	}
	c := content{text: strings.TrimRight(output, "\r\n")}
	c.lines, _ = r.lines.inEffect(c.text)
	r.decoded.Store(string(payload), c)
	return c
}

// describeChange says how a payload that carries no line differs from the most similar of the lines.
func describeChange(c content, lines []string) string {
	switch {
	case c.failure != nil:
		return fmt.Sprintf("The cluster stored %.40q, for which %v.", c.text, c.failure)
	case isBinary(c.text):
		return "The cluster stored a binary payload. Give --decode a command that prints it as text, such as gunzip."
	}
	var best likeness
	payloads := spellings(c.text)
	for _, line := range lines {
		for _, spelling := range spellings(line) {
			for _, payload := range payloads {
				if l := liken(payload, spelling); l.shared() > best.shared() {
					best = l
				}
			}
		}
	}
	if best.shared() == 0 {
		return ""
	}
	return fmt.Sprintf("The cluster stored %s where the most similar line has %s.", excerpt(best.payload, best.start+best.prefix), excerpt(best.line, best.prefix))
}

func isBinary(text string) bool {
	return !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}

// spellings returns the forms in which a text is compared. For JSON, the canonical form comes first, because spaces
// and the order of keys are no change.
func spellings(text string) []string {
	if value, ok := parseJSON(text); ok {
		return []string{canonical(value), text}
	}
	return []string{text}
}

// likeness says how much of a line's beginning and end a payload has.
type likeness struct {
	payload, line  string
	prefix, suffix int // lengths in bytes
	start          int // where the payload has the prefix
}

func (l likeness) shared() int { return l.prefix + l.suffix }

func liken(payload, line string) likeness {
	l := likeness{payload: payload, line: line}
	l.prefix = sort.Search(len(line), func(n int) bool { return !strings.Contains(payload, line[:n+1]) })
	l.start = strings.Index(payload, line[:l.prefix])
	rest := payload[l.start+l.prefix:]
	l.suffix = sort.Search(len(line)-l.prefix, func(n int) bool { return !strings.Contains(rest, line[len(line)-n-1:]) })
	return l
}

// excerpt quotes the text around a position.
func excerpt(text string, at int) string {
	const reach = 20
	from := max(0, at-reach)
	to := min(len(text), at+reach)
	part := strings.ToValidUTF8(text[from:to], "")
	if from > 0 {
		part = "…" + part
	}
	if to < len(text) {
		part += "…"
	}
	return fmt.Sprintf("%#q", part)
}
