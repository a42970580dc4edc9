package parts

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// step is a command of a page of documentation and what the page says that it prints.
type step struct{ command, want string }

// steps reads the console blocks of a page: a command behind "$ ", then its output.
func steps(t *testing.T, page string) []step {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var all []step
	inside := false
	for line := range strings.Lines(string(text)) {
		switch {
		case strings.HasPrefix(line, "```"):
			inside = strings.TrimSpace(line) == "```console"
		case inside && strings.HasPrefix(line, "$ "):
			all = append(all, step{command: strings.TrimPrefix(line, "$ ")})
		case inside:
			all[len(all)-1].want += line
		}
	}
	return all
}

// pattern is what a command has to print. Three dots stand for anything in a line,
// and in a line of their own for any lines.
func pattern(want string) *regexp.Regexp {
	var b strings.Builder
	b.WriteString(`\A`)
	for line := range strings.Lines(want) {
		if strings.TrimSpace(line) == "..." {
			b.WriteString(`(?:.*\n)*`)
			continue
		}
		b.WriteString(strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSuffix(line, "\n")), `\.\.\.`, `.*`) + `\n`)
	}
	return regexp.MustCompile(b.String() + `\z`)
}

// RunPage gives the commands of a page to a shell and compares what they print with
// what the page says. The page has at least so many; local puts this run's addresses
// and folders in place of the page's. It ends at the first difference, so that logs end
// with its cause.
func RunPage(t *testing.T, shell *exec.Cmd, page string, atLeast int, local *strings.Replacer) {
	t.Helper()
	all := steps(t, page)
	if len(all) < atLeast {
		t.Fatalf("the page has only %d commands", len(all))
	}
	in, inErr := shell.StdinPipe()
	out, outErr := shell.StdoutPipe()
	shell.Stderr = os.Stderr
	if err := errors.Join(inErr, outErr, shell.Start()); err != nil {
		t.Fatal(err)
	}
	printed := bufio.NewReader(out)
	fmt.Fprintln(in, "trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT")
	for _, s := range all {
		// The shell's input is not the command's. A shell that is gone prints no mark.
		fmt.Fprintf(in, "{ %s} </dev/null; echo '%s'\n", local.Replace(s.command), mark)
		got, whole := untilMark(printed)
		if want := local.Replace(s.want); !whole || !pattern(want).MatchString(got) {
			t.Errorf("$ %sprints\n%s\nthe page says\n%s", s.command, got, want)
			break
		}
	}
	in.Close()
	_, err := io.Copy(io.Discard, printed) // ends when the shell's jobs have
	if err := errors.Join(err, shell.Wait()); err != nil {
		t.Error(err)
	}
}

const mark = "--- end of output ---"

// untilMark reads what one command prints.
func untilMark(r *bufio.Reader) (text string, whole bool) {
	for {
		line, err := r.ReadString('\n')
		line, whole = strings.CutSuffix(line, mark+"\n")
		if text += line; whole || err != nil {
			return text, whole
		}
	}
}
