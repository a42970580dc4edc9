package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// A table that is too wide for the terminal is printed as lists.
func TestTablesFitTheTerminal(t *testing.T) {
	rows := func() [][]string {
		return [][]string{{"NAME", "STATE", "NOTE"}, {"jobs", "active", "\x1b[2J"}, {"orders", "active", "-"}}
	}
	const wide = "NAME    STATE   NOTE\r\njobs    active  \\x1b[2J\r\norders  active  -\r\n"
	const narrow = "NAME   jobs\r\nSTATE  active\r\nNOTE   \\x1b[2J\r\n\r\nNAME   orders\r\nSTATE  active\r\nNOTE   -\r\n"
	for columns, want := range map[uint16]string{23: wide, 22: narrow} {
		screen, terminal := openTerminal(t, columns)
		if err := table(terminal, rows()); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(want))
		if _, err := io.ReadFull(screen, got); err != nil || string(got) != want {
			t.Errorf("%d columns: %q (%v), want %q", columns, got, err, want)
		}
	}
	var pipe strings.Builder
	if err := table(&pipe, rows()); err != nil || !strings.Contains(pipe.String(), "\x1b[2J") {
		t.Errorf("a pipe got %q (%v)", pipe.String(), err)
	}
}

func TestExportAtATerminal(t *testing.T) {
	backup, _ := backupOfState(t, stateOf2001(t))
	for want, toTerminal := range map[string]bool{"exporting: 20%": false, `"payload":"\u009b2J"`: true} {
		screen, terminal := openTerminal(t, 80)
		stdout := io.Discard
		if toTerminal {
			stdout = terminal
		}
		code := Run(t.Context(), []string{"export", "q", "--spool", "old", "--from", backup}, nil, stdout, terminal)
		terminal.Close()
		if got, _ := io.ReadAll(screen); code != exit.Done || !strings.Contains(string(got), want) {
			t.Errorf("exit code %d and %q, which lacks %q", code, got, want)
		}
	}
}

func TestJSONAtATerminalStaysJSON(t *testing.T) {
	const text = "a\x7f\u009b\u00a0\u202e\U000e0067\\é😀"
	screen, terminal := openTerminal(t, 80)
	err := term.PrintJSON(terminal, text)
	terminal.Close()
	shown, _ := io.ReadAll(screen)
	line := strings.TrimSpace(string(shown))
	var got string
	if err := errors.Join(err, json.Unmarshal(shown, &got)); err != nil || got != text || term.Visible(line) != line {
		t.Errorf("the terminal got %q (%v)", shown, err)
	}
}

// openTerminal opens a pseudo-terminal of the given width. Output that is written to the second file,
// terminal, can be read from the first file, screen.
func openTerminal(t *testing.T, columns uint16) (screen, terminal *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("no terminals here: ", err)
	}
	t.Cleanup(func() { screen.Close() })
	if err := unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: columns}); err != nil {
		t.Fatal(err)
	}
	return screen, terminal
}

func TestImportShowsProgress(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	screen, terminal := openTerminal(t, 80)
	batch := strings.NewReader(strings.Repeat(`{"payload": "x"}`, 2*batchItems))
	code := Run(t.Context(), s.args("send q --batch"), batch, io.Discard, terminal)
	terminal.Close()
	const want = "1000 of 2000 sent (50%) " + term.EraseLine + "2000 of 2000 sent (100%) " + term.EraseLine
	if got, _ := io.ReadAll(screen); code != exit.Done || string(got) != want {
		t.Errorf("exit code %d, and the terminal shows %q", code, got)
	}
}

// A backup must not be written to a terminal, even one that reports no size, like the terminal that "ssh
// -tt" opens for a script. Such a terminal would still alter the backup's bytes.
func TestABackupIsNotWrittenToATerminal(t *testing.T) {
	_, terminal := openTerminal(t, 0)
	t.Setenv("SPOOLER_API", newServer(t, &fake{t: t, replies: []reply{wholeBackup(t)}}))
	t.Setenv("SPOOLER_KEY", "secret")
	if code := Run(t.Context(), []string{"backup", "-"}, nil, terminal, terminal); code != exit.Usage {
		t.Errorf("exit code %d", code)
	}
}
