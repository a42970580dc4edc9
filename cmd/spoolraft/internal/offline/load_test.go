package offline

import (
	"bytes"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

func TestProgressLine(t *testing.T) {
	var piped, terminal bytes.Buffer
	for _, line := range []*progressLine{newProgressLine(&piped), {to: &terminal}} {
		line.show("reading the backup", 1, 4)
		line.clear()
	}
	if want := term.EraseLine + "reading the backup: 25%" + term.EraseLine; piped.Len() > 0 || terminal.String() != want {
		t.Errorf("a pipe gets %q and a terminal %q", &piped, &terminal)
	}
}
