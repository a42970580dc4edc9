package arch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Each module that the code or tests import must be listed in DEPENDENCIES.md, with the version
// from go.mod. Maintainers need to know a dependency's purpose and pitfalls before they change
// it.
func TestDependenciesAreDocumented(t *testing.T) {
	data, err := os.ReadFile("../../DEPENDENCIES.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(data)
	for path, version := range directModules(t) {
		if row := fmt.Sprintf("| `%s` | %s |", path, version); !strings.Contains(page, row) {
			t.Errorf("DEPENDENCIES.md has no row that starts with %s", row)
		}
	}
}

// directModules returns the modules that the project imports directly, with their versions.
func directModules(t *testing.T) map[string]string {
	t.Helper()
	direct := map[string]bool{}
	for _, p := range list(t) {
		for _, imports := range [][]string{p.Imports, p.TestImports, p.XTestImports} {
			for _, path := range imports {
				if strings.Contains(path, ".") && !strings.HasPrefix(path, module) {
					direct[path] = true
				}
			}
		}
	}
	args := []string{"list", "-json=Module"}
	for path := range direct {
		args = append(args, path)
	}
	out, err := exec.Command("go", args...).Output()
	if err != nil {
		t.Fatal(err)
	}
	modules := map[string]string{}
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p struct {
			Module struct{ Path, Version string }
		}
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return modules
		} else if err != nil {
			t.Fatal(err)
		}
		modules[p.Module.Path] = p.Module.Version
	}
}

func TestImagesAreBuiltWithThePatchedGo(t *testing.T) {
	script, err := os.ReadFile("../../tools/patched-go.sh")
	patched := regexp.MustCompile(`patched=\(go([0-9.]+)`).FindSubmatch(script)
	if patched == nil {
		t.Fatalf("the script names no release (%v)", err)
	}
	want := "golang:" + string(patched[1])
	for _, file := range []string{"Dockerfile", "docker-compose.yml", "docs/guides/compose.md"} {
		text, err := os.ReadFile("../../" + file)
		if got := regexp.MustCompile(`golang:[0-9.]+`).Find(text); string(got) != want {
			t.Errorf("%s names %q, want %s (%v)", file, got, want, err)
		}
	}
}
