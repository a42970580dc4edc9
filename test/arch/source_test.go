package arch

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// maxLines limits the length of a file, so that it can be read in one sitting.
const maxLines = 600

func files(p *pkg) []string {
	return slices.Concat(p.GoFiles, p.CgoFiles, p.IgnoredGoFiles, p.TestGoFiles, p.XTestGoFiles)
}

func TestFilesAreShort(t *testing.T) {
	for _, p := range list(t) {
		for _, name := range files(p) {
			data, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if n := bytes.Count(data, []byte("\n")); n > maxLines {
				t.Errorf("%s/%s has %d lines, more than %d: split it by subject", p.name(), name, n, maxLines)
			}
		}
	}
}

// durations lists the names from package time that the state machine may use.
var durations = []string{"Duration", "Microsecond", "Millisecond", "Second", "Minute", "Hour"}

// TestMachineSource checks the state machine for sources of nondeterminism that its imports do not reveal.
// A goroutine or a select would make the replicated state depend on the scheduler. Reading a clock would
// make the state depend on the node.
func TestMachineSource(t *testing.T) {
	for _, p := range list(t) {
		if !p.inMachine() {
			continue
		}
		for _, name := range p.GoFiles {
			set, file := parse(t, p, name)
			ast.Inspect(file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt, *ast.SelectStmt, *ast.ChanType:
					t.Errorf("%s: goroutines, channels and selects have no place in the machine", set.Position(n.Pos()))
				case *ast.SelectorExpr:
					if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && !slices.Contains(durations, n.Sel.Name) {
						t.Errorf("%s: time.%s: the machine's only clock is the time of a batch", set.Position(n.Pos()), n.Sel.Name)
					}
				}
				return true
			})
		}
	}
}

// Unfinished work belongs in an issue, where it is visible, and not in a comment.
func TestNothingIsLeftOpen(t *testing.T) {
	for _, p := range list(t) {
		for _, name := range p.GoFiles {
			set, file := parse(t, p, name)
			for _, group := range file.Comments {
				for _, word := range []string{"TODO", "FIXME", "XXX"} {
					if strings.Contains(group.Text(), word) {
						t.Errorf("%s: a comment says %s", set.Position(group.Pos()), word)
					}
				}
			}
		}
	}
}

func parse(t *testing.T, p *pkg, name string) (*token.FileSet, *ast.File) {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return set, file
}
