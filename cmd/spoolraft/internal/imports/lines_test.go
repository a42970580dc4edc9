package imports

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// pipeOf is a reader that appears to be a pipe.
type pipeOf struct {
	io.Reader
	pipe *os.File
}

func (p pipeOf) Stat() (os.FileInfo, error) { return p.pipe.Stat() }

// Ctrl-C can kill the program that writes to the pipe in the middle of a line, before the import
// sees the signal. The import must not send that partial line.
func TestInterruptedPipeSendsNoPartialLine(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	defer func() { _ = w.Close() }()
	for signalAfter, want := range map[time.Duration]string{time.Millisecond: "whole,", time.Hour: "whole,half,"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), signalAfter)
			defer cancel()
			got := ""
			_ = new(importer).eachAvailable(ctx, textfile.Input{Reader: pipeOf{strings.NewReader("whole\nhalf"), r}}, func(lines []textfile.Line) error {
				for _, line := range lines {
					got += string(line.Text) + ","
				}
				return nil
			})
			if got != want {
				t.Errorf("with a signal after %v, the lines are %q", signalAfter, got)
			}
		})
	}
}

// An import of long lines must put many lines into each request, as an import of a batch does.
func TestLinesShareRequests(t *testing.T) {
	im := importer{}
	input := textfile.Input{Reader: strings.NewReader(strings.Repeat(strings.Repeat("x", 4000)+"\n", 2000))}
	synctest.Test(t, func(t *testing.T) {
		requests, lines := 0, 0
		err := im.eachAvailable(t.Context(), input, func(some []textfile.Line) error {
			requests, lines = requests+1, lines+len(some)
			synctest.Wait() // Simulate a request that takes longer than reading the input.
			return nil
		})
		if err != nil || lines != 2000 || requests > 2 {
			t.Errorf("%d lines in %d requests (%v)", lines, requests, err)
		}
	})
}
