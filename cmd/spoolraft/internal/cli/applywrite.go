package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// writtenFiles is the outcome of apply --write-files. Its JSON form is the output of --json.
type writtenFiles struct {
	Spool    string   `json:"spool"`
	Written  []string `json:"written"`
	Kept     []string `json:"kept"` // the files that already declared something of the spool
	Warnings []string `json:"warnings"`

	problems []error
}

// writeFiles gives a file to each queue, topic and schedule of the spool that has none in the directory.
func (a *applier) writeFiles(c *cobra.Command, api *client.Client, directory string) error {
	spool, err := a.readSpool(c.Context(), api)
	if err != nil {
		return err
	}
	drafts, warnings, err := spool.Drafts()
	if err != nil {
		return exit.Failure{Err: err}
	}
	if err := os.MkdirAll(directory, 0o777); err != nil {
		return exit.Usagef("cannot create the directory: %v", err)
	}
	existing, err := a.readFiles(directory, c.ErrOrStderr())
	if err != nil {
		return err
	}
	w := writtenFiles{Spool: spool.Name, Written: []string{}, Kept: []string{}, Warnings: append(unportableNames(drafts), warnings...)}
	w.create(directory, drafts, existing)
	w.verify(directory, spool)
	if a.json {
		err = term.PrintJSON(c.OutOrStdout(), w)
	} else {
		_, err = io.WriteString(c.OutOrStdout(), w.text())
		err = exit.OutputError(err)
	}
	return cmp.Or(w.reportProblems(c.ErrOrStderr()), err)
}

func (w *writtenFiles) create(directory string, drafts []queuefile.Draft, existing []queuefile.File) {
	paths := map[apply.Object]string{}
	for _, f := range existing {
		paths[apply.Object{Kind: f.Kind(), Name: f.Name}] = f.Path
	}
	for _, d := range drafts {
		if path := paths[apply.Object{Kind: d.Kind, Name: d.Name}]; path != "" {
			w.Kept = append(w.Kept, path)
			continue
		}
		path, err := d.Create(directory)
		if err != nil {
			w.problems = append(w.problems, fmt.Errorf("the %s %s has no file, so --prune would delete it: %w", d.Kind, d.Name, err))
			continue
		}
		w.Written = append(w.Written, path)
	}
}

// verify reads the directory back, and reports whatever would keep apply from leaving the spool as it is, or from
// rebuilding it.
func (w *writtenFiles) verify(directory string, spool *apply.Spool) {
	found, err := queuefile.ReadDirectory(directory)
	if err != nil {
		w.problems = append(w.problems, err)
		return
	}
	w.problems = append(w.problems, found.Mistakes...)
	plan, mistakes := apply.NewPlan(found.Files, spool, false)
	w.problems = append(w.problems, mistakes...)
	if plan == nil {
		return
	}
	for _, s := range plan.Steps {
		w.Warnings = append(w.Warnings, fmt.Sprintf("the files differ from the spool, so apply would %s the %s %s", s.Action, s.Kind, s.Name))
	}
	_, mistakes = apply.NewPlan(found.Files, spool.Emptied(), false)
	for _, mistake := range mistakes {
		w.Warnings = append(w.Warnings, "an empty spool with the same quotas would refuse "+term.OneLine(mistake))
	}
}

func (w *writtenFiles) text() string {
	var b strings.Builder
	for _, path := range w.Written {
		fmt.Fprintln(&b, "write", path)
	}
	for _, path := range w.Kept {
		fmt.Fprintf(&b, "keep %s, which exists\n", path)
	}
	for _, warning := range w.Warnings {
		fmt.Fprintf(&b, "Warning: %s.\n", warning)
	}
	fmt.Fprintf(&b, "The spool %s was not changed.\n", w.Spool)
	return term.Visible(b.String())
}

func (w *writtenFiles) reportProblems(stderr io.Writer) error {
	if len(w.problems) == 0 {
		return nil
	}
	for _, problem := range w.problems {
		fmt.Fprintln(stderr, term.OneLine(problem))
	}
	return exit.Failure{Err: errors.New("the files do not describe the spool yet: correct the errors above before you apply them")}
}

var notOnWindows = regexp.MustCompile(`(?i):|^(con|prn|aux|nul|com\d|lpt\d)$`)

// unportableNames warns of the files that a colleague's system could not check out.
func unportableNames(drafts []queuefile.Draft) []string {
	warnings := []string{}
	earlier := map[string]string{}
	for _, d := range drafts {
		name := d.FileName()
		if notOnWindows.MatchString(d.Name) {
			warnings = append(warnings, "Windows does not allow the file name "+name)
		}
		if other := earlier[strings.ToLower(name)]; other != "" {
			warnings = append(warnings, fmt.Sprintf("macOS and Windows take %s and %s for the same file", other, name))
		}
		earlier[strings.ToLower(name)] = name
	}
	return warnings
}
