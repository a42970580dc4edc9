package faulttest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	// maxTranscript is how many bytes of each stream are kept.
	maxTranscript = 16 << 20
	// maxWordRunes separates words from random keys that happen to have no digit.
	maxWordRunes = 15
)

// transcript keeps what a producer prints to one stream, and forwards it.
type transcript struct {
	forward io.Writer // may be nil

	mu   sync.Mutex
	text bytes.Buffer
}

func (t *transcript) Write(p []byte) (int, error) {
	_, _ = cmp.Or(t.forward, io.Discard).Write(p) // The verdict does not depend on the copy.
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text.Write(p[:min(len(p), maxTranscript-t.text.Len())])
	return len(p), nil
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// pipe returns a file that leads to t, and a function that closes it and awaits the rest of the text. Unlike
// the pipe of package exec, it stays open for the producer's background processes.
func (t *transcript) pipe() (*os.File, func(), error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		defer read.Close()
		_, _ = io.Copy(t, read) // An error only ends the text.
	}()
	return write, func() {
		write.Close()
		select {
		case <-copied:
		case <-time.After(outputWait):
		}
	}, nil
}

// printed is the output of a producer.
type printed struct{ stdout, stderr string }

// unusualLine returns a line that says something which the routine output does not, or "".
func (p printed) unusualLine(routine printed, input []string) string {
	line := cmp.Or(lastUnusualLine(p.stderr, routine.stderr, input), lastUnusualLine(p.stdout, routine.stdout, input))
	return fmt.Sprintf("%.*s", maxErrorRunes, line)
}

// lastUnusualLine returns the last line of text with a word that is neither in routine nor in the input. On a
// stream that is otherwise silent, every line is unusual.
func lastUnusualLine(text, routine string, input []string) (found string) {
	if blank(routine) {
		return lastLine(text)
	}
	const missingValues = "none null nil undefined" // An echo has these in place of a refused message's id.
	known := make(map[string]bool)
	for _, word := range words(routine + "\n" + missingValues + "\n" + strings.Join(input, "\n")) {
		known[word] = true
	}
	for line := range strings.Lines(text) {
		if slices.ContainsFunc(words(line), func(word string) bool { return !known[word] }) {
			found = strings.TrimSpace(line)
		}
	}
	return found
}

var token = regexp.MustCompile(`[\pL\pN_-]*\pL[\pL\pN_-]*`)

// words returns the words of a text in lower case, without the times, counts and ids that differ in each run.
func words(text string) []string {
	return slices.DeleteFunc(token.FindAllString(strings.ToLower(text), -1), func(word string) bool {
		return strings.ContainsFunc(word, unicode.IsDigit) || utf8.RuneCountInString(word) > maxWordRunes
	})
}
