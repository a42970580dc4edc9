package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// commandsByState has the command that frees a message in each state, given its handle.
var commandsByState = map[string]string{"pending": "release --handle", "delayed": "run-now"}

// printCauses prints a paragraph for each reason why a queue's messages wait.
func printCauses(w io.Writer, causes []client.Cause, spool string) error {
	var text strings.Builder
	for _, cause := range causes {
		fmt.Fprintf(&text, "\n%s\n  %s\n  %s\n", cell(cause.Title), cell(cause.Detail), cell(cause.Advice))
		command := commandsByState[cause.Message.State]
		if command == "" || cause.Severity == "normal" {
			continue
		}
		fmt.Fprintf(&text, "  spoolraft %s %s", command, cell(cause.Message.Handle))
		if spool != client.DefaultSpool {
			text.WriteString(" --spool " + spool)
		}
		text.WriteString("\n")
	}
	_, err := io.WriteString(w, text.String())
	return exit.OutputError(err)
}
