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

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// step is a command from a documentation page and the output that the page shows.
type step struct {
	command, want string
	isCheck       bool // whether the command is hidden, and stands in for nothing that a reader does
	isHidden      bool // whether the command is in a comment or on a page of the tests
}

// StandIn begins a hidden comment, or a page of the tests, whose commands do what the reader is told to do.
const StandIn = "This stands in for "

var (
	otherPage = regexp.MustCompile(`^<!-- (setup|check): (\S+) -->`)
	fileFence = regexp.MustCompile("^```\\w* file=(\\S+)")
)

// source returns the text of a page or, if its name ends in an anchor, that of one section.
func source(t *testing.T, page string) string {
	t.Helper()
	page, anchor, hasAnchor := strings.Cut(page, "#")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if !hasAnchor {
		return string(text)
	}
	for section := range strings.SplitSeq(string(text), "\n## ") {
		if title, _, _ := strings.Cut(section, "\n"); strings.EqualFold(title, strings.ReplaceAll(anchor, "-", " ")) {
			return section
		}
	}
	t.Fatalf("%s has no section %s", page, anchor)
	return ""
}

// steps reads the examples of a page, in order. RunPage describes their syntax.
func steps(t *testing.T, page string) []step {
	t.Helper()
	var all []step
	var inComment bool
	isTestPage := strings.Contains(page, "/testdata/")
	add := func(areChecks bool, more ...step) {
		areHidden := inComment || areChecks || isTestPage
		for _, s := range more {
			s.isCheck = s.isCheck || areChecks
			s.isHidden = s.isHidden || areHidden
			all = append(all, s)
		}
	}
	var fence, body string // the opening line and the content of the current code block
	var inCheck bool
	for line := range strings.Lines(source(t, page)) {
		isFence, other := strings.HasPrefix(line, "```"), otherPage.FindStringSubmatch(line)
		switch {
		case isFence && fence == "":
			fence, body = strings.TrimSpace(line), ""
		case isFence:
			if file := fileFence.FindStringSubmatch(fence); file != nil {
				add(inCheck, step{command: fmt.Sprintf("cat > %s <<'END_OF_FILE'\n%sEND_OF_FILE\n", file[1], body)})
			} else if fence == "```console" {
				add(inCheck, consoleSteps(t, body)...)
			}
			fence = ""
		case fence != "":
			body += line
		case other != nil:
			add(other[1] == "check", steps(t, filepath.Join(filepath.Dir(page), other[2]))...)
		case strings.Contains(line, "-->"):
			inComment, inCheck = false, false
		case strings.HasPrefix(line, "<!--"):
			inComment, inCheck = true, !strings.HasPrefix(line, "<!-- "+StandIn)
		}
	}
	return all
}

// MayDependOnChecks reports whether a command that the reader types comes after one of the page's hidden checks.
func MayDependOnChecks(t *testing.T, page string) bool {
	t.Helper()
	all := steps(t, page)
	first := slices.IndexFunc(all, func(s step) bool { return s.isCheck })
	isTyped := func(s step) bool { return !s.isCheck && !strings.HasSuffix(s.command, "END_OF_FILE\n") }
	return first >= 0 && slices.ContainsFunc(all[first:], isTyped)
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

// These comments at the end of a command state its result.
const printsNothing = " # prints nothing\n"

var exitsWith = regexp.MustCompile(` # exits with (\d+)\n$`)

// Silent returns the content of a console block in which each command without output must print nothing, and may fail.
func Silent(t *testing.T, block string) string {
	t.Helper()
	var b strings.Builder
	for _, s := range consoleSteps(t, block) {
		if s.want == "" {
			s.command = strings.TrimSuffix(s.command, "\n") + printsNothing
		}
		b.WriteString("$ " + s.command + s.want)
	}
	return b.String()
}

// verify compares the output and the exit code of a command with what the page says.
func (s step) verify(got, code string) error {
	// Masks and omitted output serve the reader, so a hidden command gets neither.
	match := matches
	if s.isHidden {
		match = matchesExactly
	}
	mustBeSilent := s.isHidden || strings.HasSuffix(s.command, printsNothing)
	isOmitted := s.want == "" && !mustBeSilent

	stated := exitsWith.FindStringSubmatch(s.command)
	contradictsStatedCode := stated != nil && code != stated[1]
	mustSucceed := stated == nil && isOmitted
	failsUnexpectedly := mustSucceed && code != "0"
	switch {
	case contradictsStatedCode, failsUnexpectedly:
		return fmt.Errorf("exits with %s, and prints\n%s", code, got)
	case !isOmitted && !match(s.want, got):
		return fmt.Errorf("prints\n%s\nthe page says\n%s", got, s.want)
	}
	return nil
}

var (
	defaultAddress = regexp.MustCompile(`(?:127\.0\.0\.1|localhost):(?:808|900)`)
	startsDev      = regexp.MustCompile(beforeCommand + `spoolraft dev\b`)
)

// usesDefaultPort reports whether a command names one of the manual's local ports, or starts a development
// server on it. A server of the person who runs the test may be there.
func usesDefaultPort(command string) bool {
	namesPort := defaultAddress.MatchString(command)
	listensByDefault := startsDev.MatchString(command) && !strings.Contains(command, "--listen")
	return namesPort || listensByDefault
}

// RunPage runs the examples of a Markdown page in one shell:
//
//   - In a "console" block, a line that starts with "$ " is a command, which a trailing
//     backslash continues. The lines after it are its expected standard output, in which ids, times
//     and other values that vary are masked, unless the command is hidden.
//   - A command without such lines may print anything, and must exit with 0. If it is hidden or
//     ends in "# prints nothing", it must print nothing instead.
//   - A command that ends in "# exits with N" must exit with that code.
//   - A block whose language is followed by "file=NAME" is saved under that name.
//   - The lines "<!-- setup: PAGE -->" and "<!-- check: PAGE -->" run the examples of another page, or of PAGE#SECTION.
//   - A block inside a comment runs too. It is a check unless the comment begins with [StandIn].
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
	runSteps(t, shell, all, local)
}

// RunPageAsTyped is like RunPage, but leaves out the hidden checks, as a reader does.
func RunPageAsTyped(t *testing.T, shell *exec.Cmd, page string, local *strings.Replacer) {
	t.Helper()
	runSteps(t, shell, slices.DeleteFunc(steps(t, page), func(s step) bool { return s.isCheck }), local)
}

func runSteps(t *testing.T, shell *exec.Cmd, all []step, local *strings.Replacer) {
	t.Helper()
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
		s.command, s.want = local.Replace(s.command), local.Replace(s.want)
		if usesDefaultPort(s.command) {
			t.Errorf("$ %suses a port that the test has not replaced with a free one", s.command)
			break
		}
		// Redirect the command's standard input, so that the command cannot consume the shell's input. Echo a mark
		// after the command to show where its output ends. If the mark never arrives, the shell has exited.
		fmt.Fprintf(in, "{ %s} </dev/null; echo '%s'$?\n", s.command, mark)
		got, code, whole := untilMark(printed)
		if !whole {
			t.Errorf("$ %sdoes not return, and prints\n%s", s.command, got)
			break
		}
		if err := s.verify(got, code); err != nil {
			t.Errorf("$ %s%v", s.command, err)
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
// output and is followed by the exit code. It reports false if reading fails before that.
func untilMark(r *bufio.Reader) (text, code string, whole bool) {
	for {
		line, err := r.ReadString('\n')
		line, code, whole = strings.Cut(line, mark)
		if text += line; whole || err != nil {
			return text, strings.TrimSpace(code), whole
		}
	}
}
