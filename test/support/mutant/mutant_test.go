package mutant

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

func TestBugsFitTheSource(t *testing.T) {
	for _, bugs := range [][]Bug{MachineBugs, ServerBugs} {
		sources, err := plant(root, bugs)
		if err != nil {
			t.Error(err)
		}
		for name, text := range sources {
			if _, err := parser.ParseFile(token.NewFileSet(), name, text, 0); err != nil {
				t.Error(err)
			}
		}
	}
}

// After "a && ", the edit "BUG || OLD" would drop the condition a even while the bug is switched off.
func TestNoEditChangesThePrecedence(t *testing.T) {
	for _, b := range slices.Concat(MachineBugs, ServerBugs) {
		for _, e := range b.Edits {
			source, err := os.ReadFile(filepath.Join(root, e.File))
			if err != nil {
				t.Fatal(err)
			}
			if e.New == enabled && strings.Contains(string(source), "&& "+e.Old) {
				t.Errorf("%s needs parentheses", b.Name)
			}
		}
	}
}

func TestBugsAreComplete(t *testing.T) {
	for _, bugs := range [][]Bug{MachineBugs, ServerBugs} {
		for _, b := range bugs {
			if same, _ := Select(bugs, b.Name); len(same) != 1 {
				t.Errorf("%d bugs are named %s", len(same), b.Name)
			}
			if (b.Test == "") != (b.Says == "") || (b.Run == "") != (b.Checkers == nil) || b.Test+b.Run == "" && b.Rules == nil {
				t.Errorf("%s must name a test with its output, a run with its checkers, or rules of the simulator", b.Name)
			}
			if !slices.ContainsFunc(b.Edits, func(e Edit) bool { return strings.Contains(e.New, "BUG") }) {
				t.Errorf("%s cannot be switched off", b.Name)
			}
			if slices.ContainsFunc(b.Edits, func(e Edit) bool { return !strings.Contains(e.New, "OLD") }) {
				t.Errorf("%s drops the original text", b.Name)
			}
		}
	}
}

func TestDriftIsNoticed(t *testing.T) {
	for name, edit := range map[string]Edit{
		"gone": {"fsm/doc.go", "this text is not there", ""}, "twice": {"fsm/doc.go", "the", ""}, "no file": {"fsm/none.go", "x", ""},
	} {
		if _, err := plant(root, []Bug{{Edits: []Edit{edit}}}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
