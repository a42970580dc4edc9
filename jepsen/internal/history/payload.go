package history

import (
	"bytes"
	"iter"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/test/support/filler"
)

// A payload that ends with "~N" is padded with N filler bytes when it is sent. The history stores the
// payload without the padding, so that the history stays small.
const moreMark = "~"

// shortPadding is a length up to which a padding is just dots, because nodes do not compress short payloads.
const shortPadding = 256

// paddingOf describes a padding of n bytes: a text that nodes store verbatim, and a number of dots after it.
// A quarter of the longer paddings have enough dots for a node to compress the payload.
func paddingOf(n int) (verbatim string, dots int) {
	if n <= shortPadding {
		return strings.Repeat(".", n), 0
	}
	if n/8%4 == 1 {
		dots = n / 5
	}
	return filler.Text(n - dots), dots
}

// cutPadding splits text after its "~N".
func cutPadding(text string) (payload, padding string) {
	_, rest, _ := strings.Cut(text, moreMark)
	padding = strings.TrimLeft(rest, digits)
	return text[:len(text)-len(padding)], padding
}

// Wire returns the payload as it is sent to the server, with its padding if it has any.
func Wire(payload string) string {
	_, more, _ := strings.Cut(payload, moreMark)
	n, err := strconv.Atoi(more)
	if err != nil {
		return payload
	}
	verbatim, dots := paddingOf(n)
	return payload + verbatim + strings.Repeat(".", dots)
}

// Unwire reverses [Wire]: it strips the padding that was added to a payload for sending. It returns the
// text unchanged if the padding is incomplete or damaged.
func Unwire(text string) string {
	if short, _ := cutPadding(text); Wire(short) == text {
		return short
	}
	return text
}

// Damaged reports whether text is a padded payload whose padding was changed. It also returns the payload
// without the padding, as the history stores it.
func Damaged(text string) (sent string, ok bool) {
	sent, padding := cutPadding(text)
	return sent, padding != "" && !strings.HasSuffix(sent, moreMark) && Wire(sent) != text
}

const digits = "0123456789"

// Paddings searches the content of a file for the filler bytes that [Wire] appends to payloads. It yields
// the offset and length of each padding's verbatim part, if that is complete and undamaged.
func Paddings(content []byte) iter.Seq2[int, int] {
	return func(yield func(offset, length int) bool) {
		for rest, found := content, true; found; {
			_, rest, found = bytes.Cut(rest, []byte(moreMark))
			padding := bytes.TrimLeft(rest, digits)
			n, err := strconv.Atoi(string(rest[:len(rest)-len(padding)]))
			if err != nil || n == 0 || n/2 > len(padding) {
				continue
			}
			verbatim, _ := paddingOf(n)
			if n = len(verbatim); n > len(padding) || string(padding[:n]) != verbatim {
				continue
			}
			if !yield(len(content)-len(padding), n) {
				return
			}
			rest = padding[n:]
		}
	}
}
