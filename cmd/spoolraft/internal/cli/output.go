package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/client"
)

const (
	columnGap = 2
	eraseLine = "\r\x1b[K" // clears a progress line on a terminal
)

// table prints rows in columns, with the first row as the header. If the terminal is too
// narrow, it prints each row as a list of names and values.
func table(w io.Writer, rows [][]string) error {
	if len(rows) > 1 && len(rows[0]) > 2 && !fits(w, rows) {
		for n, row := range rows[1:] {
			if n > 0 {
				fmt.Fprintln(w)
			}
			list := make([][]string, len(row))
			for i, cell := range row {
				list[i] = []string{rows[0][i], cell}
			}
			if err := table(w, list); err != nil {
				return err
			}
		}
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, columnGap, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			row[i] = shown(w, cell)
		}
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	return outputError(t.Flush())
}

// addColumn appends a column to a table. It calls value with the index of each row below the
// header.
func addColumn(rows [][]string, head string, value func(i int) string) {
	rows[0] = append(rows[0], head)
	for i := range rows[1:] {
		rows[i+1] = append(rows[i+1], value(i))
	}
}

// fits reports whether the table fits the terminal's width. It returns true if w is not a
// terminal.
func fits(w io.Writer, rows [][]string) bool {
	if !isTerminalWriter(w) {
		return true
	}
	need := -columnGap
	for i := range rows[0] {
		widest := 0
		for _, row := range rows {
			widest = max(widest, utf8.RuneCountInString(visible(row[i])))
		}
		need += widest + columnGap
	}
	have := terminalWidth(w.(*os.File))
	return have == 0 || need <= have
}

// printJSON prints v on one line.
func printJSON(w io.Writer, v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return Failure{err}
	}
	_, err = fmt.Fprintln(w, shown(w, string(line)))
	return outputError(err)
}

func outputError(err error) error {
	if err != nil {
		return outputFailure{err}
	}
	return nil
}

// outputFailure wraps an error that occurred while writing the output. Its exit code is [ExitUnknown],
// because the user cannot see what the command did.
type outputFailure struct{ err error }

func (f outputFailure) Error() string { return "the output could not be written: " + f.err.Error() }

// ExitCode returns ExitUnknown.
func (outputFailure) ExitCode() int { return ExitUnknown }

// span formats seconds in the largest unit that divides them evenly.
func span(n int) string {
	d := time.Duration(n) * time.Second
	switch {
	case n == 0:
		return "0"
	case d%(24*time.Hour) == 0:
		return strconv.Itoa(n/86_400) + "d"
	case d%time.Hour == 0:
		return strconv.Itoa(n/3_600) + "h"
	case d%time.Minute == 0:
		return strconv.Itoa(n/60) + "m"
	default:
		return strconv.Itoa(n) + "s"
	}
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func yesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

func count[T int | int64 | uint32 | uint64](n T) string { return fmt.Sprint(n) }

// instant formats t as the API does. If t is zero, it returns the given placeholder.
func instant(t time.Time, none string) string {
	if t.IsZero() {
		return none
	}
	return t.Format("2006-01-02T15:04:05.999Z07:00")
}

func rate(r *client.RateLimit) string {
	if r == nil {
		return "off"
	}
	return fmt.Sprintf("every %dus, burst %d", r.IntervalMicros, r.Burst)
}

// more prints how to get the next page of a listing, if there is one.
func more(w io.Writer, next string) {
	if next != "" {
		fmt.Fprintf(w, "For the next page, add: --after %s\n", next)
	}
}
