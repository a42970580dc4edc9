package mutant

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// These are the programs in which bugs can be planted.
const (
	Server       = "./cmd/spoolraft"
	Simulator    = "./cluster/internal/sim/simulate"
	MachineTests = "./fsm"
)

// Switch returns the entry of a program's environment that switches the named bug on.
func Switch(name string) string { return "PLANTED_BUG=" + name }

// switchSource is the source of a file that is added to each package with a bug.
const switchSource = `package %s

import "os"

var plantedBug = os.Getenv("PLANTED_BUG")

func when[T any](condition bool, value T) (zero T) {
	if condition {
		return value
	}
	return zero
}
`

// Build compiles a program with the given bugs, if any, and writes the binary to file.
func Build(ctx context.Context, program string, bugs []Bug, file string) error {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return fmt.Errorf("find the source of %s: %w: run this in the repository", program, err)
	}
	root := strings.TrimSpace(string(out))
	sources, err := plant(root, bugs)
	if err != nil {
		return err
	}
	if file, err = filepath.Abs(file); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := writeOverlay(dir, sources)
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
		return err
	}
	args := []string{"run", "-exec", "cp", "-overlay", overlay, program, file} // Unlike go build, go run caches the linked program.
	if program == MachineTests {
		args = []string{"test", "-c", "-vet=off", "-overlay", overlay, "-o", file, program}
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", program, err, out)
	}
	return nil
}

// plant inserts the bugs into the source, and returns the changed and added files by their paths below root.
func plant(root string, bugs []Bug) (map[string]string, error) {
	sources := map[string]string{}
	for _, b := range bugs {
		for _, e := range b.Edits {
			if _, ok := sources[e.File]; !ok {
				text, err := os.ReadFile(filepath.Join(root, e.File))
				if err != nil {
					return nil, fmt.Errorf("plant %s: %w", b.Name, err)
				}
				dir := filepath.Dir(e.File)
				sources[e.File] = string(text)
				sources[filepath.Join(dir, "plantedbug.go")] = fmt.Sprintf(switchSource, filepath.Base(dir))
			}
			if n := strings.Count(sources[e.File], e.Old); n != 1 {
				return nil, fmt.Errorf("plant %s: %s contains %q %d times instead of once", b.Name, e.File, e.Old, n)
			}
			text := strings.NewReplacer("OLD", e.Old, "BUG", fmt.Sprintf("(plantedBug == %q)", b.Name)).Replace(e.New)
			sources[e.File] = strings.Replace(sources[e.File], e.Old, text, 1)
		}
	}
	return sources, nil
}

// writeOverlay stores the sources in dir, and returns the value for the go command's flag -overlay.
func writeOverlay(dir string, sources map[string]string) (string, error) {
	replace := map[string]string{}
	for file, text := range sources {
		replace[file] = filepath.Join(dir, strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(replace[file], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, err := json.Marshal(map[string]any{"Replace": replace})
	return overlay, errors.Join(err, os.WriteFile(overlay, text, 0o600))
}
