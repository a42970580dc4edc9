package history

import (
	"bytes"
	"iter"
	"strconv"
	"strings"
)

// A payload that ends with "~N" is padded with N filler bytes when it is sent. The history stores the
// payload without the padding, so that the history stays small.
const (
	moreMark = "~"
	filler   = "."
)

// Wire returns the payload as it is sent to the server, with its padding if it has any.
func Wire(payload string) string {
	_, more, _ := strings.Cut(payload, moreMark)
	n, err := strconv.Atoi(more)
	if err != nil {
		return payload
	}
	return payload + strings.Repeat(filler, n)
}

// Unwire reverses [Wire]: it strips the padding that was added to a payload for sending. It returns the
// text unchanged if the padding is incomplete or damaged.
func Unwire(text string) string {
	if short := strings.TrimRight(text, filler); Wire(short) == text {
		return short
	}
	return text
}

// Damaged reports whether text is a padded payload whose padding was changed. It also returns the payload
// without the padding, as the history stores it.
func Damaged(text string) (sent string, ok bool) {
	name, rest, _ := strings.Cut(text, moreMark)
	padding := strings.TrimLeft(rest, digits)
	sent = text[:len(text)-len(padding)]
	return sent, padding != "" && len(sent) > len(name)+len(moreMark) && Wire(sent) != text
}

const digits = "0123456789"

// Paddings searches the content of a file for the filler bytes that [Wire] appends to payloads. It yields
// the offset and length of each sequence of filler bytes that is complete and undamaged.
func Paddings(content []byte) iter.Seq2[int, int] {
	return func(yield func(offset, length int) bool) {
		for rest, found := content, true; found; {
			_, rest, found = bytes.Cut(rest, []byte(moreMark))
			padding := bytes.TrimLeft(rest, digits)
			n, err := strconv.Atoi(string(rest[:len(rest)-len(padding)]))
			if err != nil || n == 0 || n > len(padding) || bytes.Count(padding[:n], []byte(filler)) != n {
				continue
			}
			if !yield(len(content)-len(padding), n) {
				return
			}
			rest = padding[n:]
		}
	}
}
