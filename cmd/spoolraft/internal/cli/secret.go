package cli

import (
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

// readSecretLines returns the lines of the file that a flag names, or of standard input for "-", without blank ones.
// Its errors omit the file's name, which may be the secret itself by mistake.
func readSecretLines(stdin io.Reader, flag, path string) (lines []string, _ error) {
	if path == "" {
		return nil, exit.Usagef("--%s needs the name of a file, or - for standard input", flag)
	}
	text, err := textfile.ReadInput(stdin, path, textfile.MaxSettingsBytes)
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		err = failure.Err
	}
	if err != nil {
		return nil, exit.Usagef("cannot read the file of --%s: %v", flag, err)
	}
	for line := range strings.Lines(string(text.Data)) {
		line = strings.TrimSpace(line)
		if line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return nil, exit.Usagef("the file of --%s is empty", flag)
	}
	return lines, nil
}

// readSecret is like [readSecretLines], for a file with one value.
func readSecret(stdin io.Reader, flag, path string) (string, error) {
	lines, err := readSecretLines(stdin, flag, path)
	if err != nil {
		return "", err
	}
	if len(lines) > 1 {
		return "", exit.Usagef("the file of --%s must have one line, but has %d", flag, len(lines))
	}
	return lines[0], nil
}
