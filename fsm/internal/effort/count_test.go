package effort_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// smallLimits replaces the constants that bound the work of one log entry. Each must stay below smallBacklog.
var smallLimits = map[string]int{"sweepBase": 16, "receiveWork": 100, "purgeWork": 100, "catchUpWork": 100, "maxLooks": 100, "releaseStep": 100}

const countingVariable = "SPOOLRAFT_COUNTS_STEPS"

// counts reports whether this process has the counting copy of the machine. If not, it runs the test in one that has.
func counts(t *testing.T) bool {
	if os.Getenv(countingVariable) != "" {
		return true
	}
	arguments := []string{"test", "-count=1", "-vet=off", "-overlay", writeOverlay(t), "-run", "^" + t.Name() + "$", "."}
	test := exec.CommandContext(t.Context(), "go", arguments...)
	test.Env = append(os.Environ(), countingVariable+"=1")
	if output, err := test.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
	return false
}

// writeOverlay writes the counting copy of every source file, and returns the file that lists them for the compiler.
func writeOverlay(t *testing.T) string {
	own, _ := filepath.Glob("../../*.go")
	internal, _ := filepath.Glob("../*/*.go")
	dir, replacements, unused := t.TempDir(), map[string]string{}, maps.Clone(smallLimits)
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for i, path := range append(own, internal...) {
		if !strings.HasSuffix(path, "_test.go") && filepath.Dir(path) != "../effort" {
			absolute, _ := filepath.Abs(path)
			replacements[absolute] = write(fmt.Sprint(i, ".go"), []byte(countingCopy(t, path, unused)))
		}
	}
	if len(unused) > 0 {
		t.Fatalf("the state machine has no constants %v", unused)
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": replacements})
	return write("overlay.json", overlay)
}

// countingCopy returns a source file with counters and small limits. It deletes the limits that it finds from unused.
func countingCopy(t *testing.T, path string, unused map[string]int) string {
	source, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, 0)
	if err != nil {
		t.Fatal(err)
	}
	type edit struct {
		from, to token.Pos
		text     string
	}
	edits := []edit{{file.Name.End(), file.Name.End(), `; import "github.com/spoolraft/spoolraft/fsm/internal/effort"`}}
	count := func(body *ast.BlockStmt) {
		edits = append(edits, edit{body.Lbrace + 1, body.Lbrace + 1, "effort.Steps++;"})
	}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.ForStmt:
			count(n.Body)
		case *ast.RangeStmt:
			count(n.Body)
		case *ast.FuncLit:
			count(n.Body)
		case *ast.ValueSpec:
			if limit, ok := smallLimits[n.Names[0].Name]; ok {
				edits = append(edits, edit{n.Values[0].Pos(), n.Values[0].End(), strconv.Itoa(limit)})
				delete(unused, n.Names[0].Name)
			}
		}
	}
	slices.SortFunc(edits, func(a, b edit) int { return int(b.from - a.from) })
	text := string(source)
	for _, e := range edits {
		text = text[:files.Position(e.from).Offset] + e.text + text[files.Position(e.to).Offset:]
	}
	return text + "\nvar _ = effort.Steps\n"
}
