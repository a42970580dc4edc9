package mutant

import (
	"fmt"
	"slices"
)

// Bug is a deliberate defect, with the checks that must find it.
type Bug struct {
	Name   string
	Breaks string // a short description, for jepsen list
	Edits  []Edit

	Test, Says string // a test of package fsm that must fail, and a part of its output

	Run      string   // the flags of a run of the fault harness
	Checkers []string // the checkers, of which at least one must report that run
	Rules    []string // the rules of the simulator, of which at least one must be violated
	Quick    bool     // whether the harness or the simulator needs only seconds, so that make test-all includes the bug
}

// Edit replaces a text in a file, whose path is relative to the module's root. In New, OLD stands for the
// original text, and BUG for a condition that is true while the bug is switched on. New may also call
// when(condition, value), which returns the zero value if the condition is false.
type Edit struct{ File, Old, New string }

// These are the replacements that many bugs share.
const (
	unless   = "if !BUG { OLD }"
	disabled = "!BUG && OLD"
	enabled  = "BUG || OLD"
)

// Select returns the bugs with the given names, or all bugs if there are no names.
func Select(bugs []Bug, names ...string) ([]Bug, error) {
	for _, name := range names {
		if !slices.ContainsFunc(bugs, func(b Bug) bool { return b.Name == name }) {
			return nil, fmt.Errorf("there is no bug %q", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(bugs), func(b Bug) bool { return len(names) > 0 && !slices.Contains(names, b.Name) }), nil
}
