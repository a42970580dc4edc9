package term

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// EraseLine clears a progress line on a terminal.
const EraseLine = "\r\x1b[K"

// Notef prints a warning or a progress note.
func Notef(stderr io.Writer, format string, args ...any) {
	fmt.Fprintf(stderr, "spoolraft: "+format+"\n", args...)
}

// PrintJSON prints v on one line.
func PrintJSON(w io.Writer, v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return exit.Failure{Err: err}
	}
	text := string(line)
	if IsTerminal(w) {
		text = visibleJSON(text)
	}
	_, err = fmt.Fprintln(w, text)
	return exit.OutputError(err)
}

// visibleJSON is like [Visible] for compact JSON, whose only escape for such characters is that of UTF-16 units.
func visibleJSON(text string) string {
	var b strings.Builder
	for _, r := range text { // Invalid UTF-8 becomes U+FFFD, as it would in a JSON parser.
		if unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// Visible escapes control characters and invalid UTF-8 in untrusted text, so that a terminal
// does not interpret them.
func Visible(text string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == utf8.RuneError && text[i] != "\uFFFD"[0]:
			b.WriteString(`\x` + strconv.FormatUint(uint64(text[i]), 16))
		case r == '\n', r == '\t', unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}

// Shown escapes untrusted text if w is a terminal, and otherwise returns it unchanged.
func Shown(w io.Writer, text string) string {
	if IsTerminal(w) {
		return Visible(text)
	}
	return text
}
