package parts

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/internal/testtool"
)

// step is a command from a documentation page and the output that the page shows.
type step struct{ command, want string }

var (
	setupLine = regexp.MustCompile(`^<!-- setup: (\S+) -->`)
	fileFence = regexp.MustCompile("^```\\w* file=(\\S+)")
)

// steps reads the examples of a page, in order. RunPage describes their syntax.
func steps(t *testing.T, page string) []step {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var all []step
	var fence, body string // the opening line and the content of the current code block
	for line := range strings.Lines(string(text)) {
		isFence := strings.HasPrefix(line, "```")
		switch {
		case isFence && fence == "":
			fence, body = strings.TrimSpace(line), ""
		case isFence:
			if file := fileFence.FindStringSubmatch(fence); file != nil {
				all = append(all, step{command: fmt.Sprintf("cat > %s <<'END_OF_FILE'\n%sEND_OF_FILE\n", file[1], body)})
			} else if fence == "```console" {
				all = append(all, consoleSteps(t, body)...)
			}
			fence = ""
		case fence != "":
			body += line
		default:
			if setup := setupLine.FindStringSubmatch(line); setup != nil {
				all = append(all, steps(t, filepath.Join(filepath.Dir(page), setup[1]))...)
			}
		}
	}
	return all
}

// consoleSteps splits a console block into commands and their output.
func consoleSteps(t *testing.T, block string) []step {
	t.Helper()
	var all []step
	for line := range strings.Lines(block) {
		last := len(all) - 1
		switch command, isCommand := strings.CutPrefix(line, "$ "); {
		case isCommand:
			all = append(all, step{command: command})
		case last < 0:
			t.Fatalf("a console block must start with a command, not with %q", line)
		case strings.HasSuffix(all[last].command, "\\\n"):
			all[last].command += line
		default:
			all[last].want += line
		}
	}
	return all
}

// beforeCommand matches what precedes the name of a program in a shell command.
const beforeCommand = `(?m)(?:^|[|(;&{]|\b(?:do|then|if|while|until|exec) |-- )\s*(?:\w+=\S* +)*`

// toolsOf returns the tools that these steps run.
func toolsOf(all []step) (tools []testtool.Tool) {
	for _, tool := range testtool.All {
		runs := regexp.MustCompile(beforeCommand + regexp.QuoteMeta(tool.Name) + " ")
		if slices.ContainsFunc(all, func(s step) bool { return runs.MatchString(s.command) }) {
			tools = append(tools, tool)
		}
	}
	return tools
}

// pattern matches the expected output of a command. Three dots match any text within
// a line, or any number of lines if they stand alone.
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

// RunPage runs the examples of a Markdown page in one shell:
//
//   - In a "console" block, a line that starts with "$ " is a command, which a trailing
//     backslash continues. The lines after it are its expected standard output.
//   - A block whose language is followed by "file=NAME" is saved under that name.
//   - The line "<!-- setup: PAGE -->" runs the examples of another page.
//
// The test is skipped if the page runs a tool that is unavailable.
// The page must have at least atLeast commands. local replaces the page's addresses and
// directories with those of this run. RunPage stops at the first mismatch, so that the
// logs end with its cause.
func RunPage(t *testing.T, shell *exec.Cmd, page string, atLeast int, local *strings.Replacer) {
	t.Helper()
	all := steps(t, page)
	if len(all) < atLeast {
		t.Fatalf("the page has only %d commands", len(all))
	}
	tools := testtool.Dir(t, toolsOf(all)...)
	in, inErr := shell.StdinPipe()
	out, outErr := shell.StdoutPipe()
	shell.Stderr = os.Stderr
	if err := errors.Join(inErr, outErr, shell.Start()); err != nil {
		t.Fatal(err)
	}
	printed := bufio.NewReader(out)
	fmt.Fprintln(in, "trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT")
	fmt.Fprintf(in, "PATH=$PATH:'%s'\n", tools)
	for _, s := range all {
		// Redirect the command's standard input, so that the command cannot consume the shell's input. Echo a mark
		// after the command to show where its output ends. If the mark never arrives, the shell has exited.
		fmt.Fprintf(in, "{ %s} </dev/null; echo '%s'\n", local.Replace(s.command), mark)
		got, whole := untilMark(printed)
		if want := local.Replace(s.want); !whole || !pattern(want).MatchString(got) {
			t.Errorf("$ %sprints\n%s\nthe page says\n%s", s.command, got, want)
			break
		}
	}
	in.Close()
	_, err := io.Copy(io.Discard, printed) // The copy ends when all of the shell's jobs have exited.
	if err := errors.Join(err, shell.Wait()); err != nil {
		t.Error(err)
	}
}

const mark = "--- end of output ---"

// untilMark reads the output of one command, up to the constant mark, which signals the end of that
// output. It reports false if reading fails before that.
func untilMark(r *bufio.Reader) (text string, whole bool) {
	for {
		line, err := r.ReadString('\n')
		line, whole = strings.CutSuffix(line, mark+"\n")
		if text += line; whole || err != nil {
			return text, whole
		}
	}
}
