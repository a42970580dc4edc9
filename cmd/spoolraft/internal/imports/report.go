package imports

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// importReport tells the user what became of each message of an import.
type importReport struct {
	stdout, stderr io.Writer
	json           bool
	total          int // messages in the input; 0 for a stream

	sent, stored, duplicates, unknown int
	whitespace                        int   // lines skipped because they hold only whitespace
	unkeyed                           bool  // whether any message was sent without a deduplication key
	last                              entry // the last message that was sent
	firstErr                          error
	progressShown                     bool
}

// record counts and prints the results of one request. results[i] belongs to entries[i], and entries may
// be longer than results.
func (p *importReport) record(entries []entry, results []client.Result) (err error) {
	p.clearProgress()
	for i, result := range results {
		p.sent++
		p.last = entries[i]
		p.unkeyed = p.unkeyed || p.last.Key == "" && p.last.KeyHash == ""
		p.firstErr = cmp.Or(p.firstErr, result.Err)
		switch {
		case result.Err == nil:
			p.stored++
		case errors.Is(result.Err, client.Unknown):
			p.unknown++
		}
		if result.Duplicate {
			p.duplicates++
		}
		if err == nil {
			err = p.printResult(entries[i], result)
		}
	}
	p.printFailures(entries, results)
	p.showProgress()
	return err
}

// printResult prints one message's result if --json is set.
func (p *importReport) printResult(e entry, result client.Result) error {
	switch {
	case !p.json:
		return nil
	case result.Err != nil:
		return term.PrintJSON(p.stdout, map[string]any{"error": result.Err.Error(), "line": e.line})
	}
	return term.PrintJSON(p.stdout, SentJSON(result.Sent))
}

// printFailures prints the position and the error of every failed message. Consecutive messages with the
// same error share one line.
func (p *importReport) printFailures(entries []entry, results []client.Result) {
	for i := 0; i < len(results); i++ {
		if results[i].Err == nil {
			continue
		}
		first, outcome := i, outcomeText(results[i].Err)
		for i+1 < len(results) && results[i+1].Err != nil && outcomeText(results[i+1].Err) == outcome {
			i++
		}
		where := entries[first].position()
		if i > first {
			where += " to " + entries[i].position()
		}
		term.Notef(p.stderr, "%s: %s", where, outcome)
	}
}

func outcomeText(err error) string {
	if errors.Is(err, client.Unknown) {
		return "may or may not be stored: " + term.OneLine(err)
	}
	return "not stored: " + term.OneLine(err)
}

func (p *importReport) showProgress() {
	if p.progressShown = term.IsTerminal(p.stderr); !p.progressShown {
		return
	}
	if p.total < p.sent {
		_, _ = fmt.Fprintf(p.stderr, "%d sent ", p.sent)
		return
	}
	_, _ = fmt.Fprintf(p.stderr, "%d of %d sent (%d%%) ", p.sent, p.total, 100*p.sent/p.total)
}

func (p *importReport) clearProgress() {
	if p.progressShown {
		_, _ = fmt.Fprint(p.stderr, term.EraseLine)
	}
	p.progressShown = false
}

// finish prints the summary and returns the command's error. The parameter stop is the error that ended
// the import early, or nil.
func (p *importReport) finish(stop error) error {
	p.clearProgress()
	if p.whitespace > 0 {
		term.Notef(p.stderr, "skipped lines that contain only whitespace: %d (--raw sends them)", p.whitespace)
	}
	var printErr error
	if !p.json {
		_, printErr = fmt.Fprintf(p.stdout, "%d sent, %d stored, %d of them already there\n", p.sent, p.stored, p.duplicates)
	}
	if stop == nil && p.firstErr == nil {
		return exit.OutputError(printErr)
	}
	err := cmp.Or(stop, p.firstErr)
	switch {
	case p.sent == 0:
		return inputError(err)
	case p.stored+p.unknown == 0 && err == p.firstErr:
		return fmt.Errorf("no message was stored: %w", err)
	case stop == nil:
		return exit.Unfinished{Text: fmt.Sprintf("%s; the others are listed above. %s", p.counts(), p.advice())}
	case p.sent == p.total:
		return exit.Partly(stop, "%s. %s. Cause", p.counts(), p.advice())
	}
	return exit.Partly(stop, "the import is incomplete: %s, and nothing after %s was sent. %s. Cause", p.counts(), p.last.position(), p.advice())
}

func (p *importReport) counts() string {
	text := fmt.Sprintf("%d of %d messages are stored", p.stored, max(p.sent, p.total))
	if p.unknown > 0 {
		text += fmt.Sprintf(" (%d more may be)", p.unknown)
	}
	return text
}

func (p *importReport) advice() string {
	if p.unkeyed {
		return "Send only the missing messages: without --dedup-key, repeating the import stores the others twice"
	}
	return "You can correct the input and repeat the import with the same keys; stored messages are not stored again"
}

// inputError wraps an error that occurred before any message was sent. Invalid input becomes a usage
// error, and an unreadable file becomes a [exit.Failure].
func inputError(err error) error {
	if _, invalid := errors.AsType[*textfile.Error](err); invalid {
		return exit.Usagef("nothing was sent: %v", err)
	}
	if _, request := errors.AsType[*client.Error](err); request {
		return fmt.Errorf("nothing was sent: %w", err)
	}
	return exit.Failure{Err: fmt.Errorf("nothing was sent: %w", err)}
}

// SentJSON is the JSON output for a stored message.
type SentJSON struct {
	ID        string `json:"id"`
	Duplicate bool   `json:"duplicate"`
	Handle    string `json:"handle,omitempty"`
	Attempts  int    `json:"attempts"`
	Copies    *int   `json:"copies,omitempty"`

	ResultToken string `json:"resultToken,omitempty"`
}
