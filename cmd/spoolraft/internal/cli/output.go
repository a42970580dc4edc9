package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

const columnGap = 2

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
			row[i] = term.Shown(w, cell)
		}
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	return exit.OutputError(t.Flush())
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
	if !term.IsTerminal(w) {
		return true
	}
	need := -columnGap
	for i := range rows[0] {
		widest := 0
		for _, row := range rows {
			widest = max(widest, utf8.RuneCountInString(term.Visible(row[i])))
		}
		need += widest + columnGap
	}
	have := term.Width(w.(*os.File))
	return have == 0 || need <= have
}

func yesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

func count[T int | int64 | uint32 | uint64](n T) string { return fmt.Sprint(n) }

func rate(r *client.RateLimit) string {
	if r == nil {
		return "off"
	}
	return fmt.Sprintf("every %dus, burst %d", r.IntervalMicros, r.Burst)
}

// checkOutputFile rejects a dash, which would become the name of a file although it means a standard stream elsewhere.
func checkOutputFile(flag, path string) error {
	if path == term.StandardStream {
		return exit.Usagef("--%s needs the name of a file to write, and cannot be -", flag)
	}
	return nil
}

// more prints how to get the next page of a listing, if there is one.
func more(w io.Writer, next string) {
	if next != "" {
		fmt.Fprintf(w, "For the next page, add: --after %s\n", next)
	}
}
