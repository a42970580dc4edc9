package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// applier holds the flags of apply.
type applier struct {
	remote
	question                            confirmation
	dryRun, check, prune, shared, write bool
}

func applyCommand() *cobra.Command {
	var a applier
	c := &cobra.Command{
		Use:     "apply DIRECTORY",
		Short:   "Make a spool's queues, topics and schedules match their files",
		GroupID: groupQueues,
		Long: `Create and update the queues, topics, subscriptions and schedules of a spool from the files
NAME.yaml, NAME.topic.yaml and NAME.schedule.yaml in a directory. A setting that a file
omits gets its default, and a pause stays.

The command checks all files and prints its plan before it changes anything. After an
interruption, run it again. The API key needs the scopes read and admin, and send to
store a schedule. For --dry-run, --check and --write-files, read and peek are enough.
See docs/guides/apply.md.`,
		Example: `  spoolraft apply queues.d --dry-run
  spoolraft apply queues.d --prune
  spoolraft apply queues.d --check --shared --spool staging
  spoolraft apply queues.d --write-files`,
		Args: cobra.ExactArgs(1),
	}
	c.Flags().BoolVar(&a.dryRun, "dry-run", false, "print the plan and change nothing")
	c.Flags().BoolVar(&a.check, "check", false, "like --dry-run, but exit with 1 if anything differs or has no file")
	c.Flags().BoolVar(&a.prune, "prune", false, "delete the queues, topics, subscriptions and schedules that are in no file")
	a.question.add(c, &a.remote, "allow steps that can delete messages or schedules, or forget deduplication keys")
	c.Flags().BoolVar(&a.shared, "shared", false, "ignore what is in no file, so that --check can pass in a spool that others use too")
	c.Flags().BoolVar(&a.write, "write-files", false, "write the spool's queues, topics and schedules into the directory instead; existing files are kept")
	c.MarkFlagsMutuallyExclusive("shared", "prune")
	for _, other := range []string{"dry-run", "check", "prune", "force", "shared"} {
		c.MarkFlagsMutuallyExclusive("write-files", other)
	}
	a.command(c, a.run)
	c.ValidArgsFunction = cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	return c
}

func (a *applier) run(c *cobra.Command, api *client.Client, args []string) error {
	if a.write {
		return a.writeFiles(c, api, args[0])
	}
	files, err := a.readFiles(args[0], c.ErrOrStderr())
	if err != nil {
		return err
	}
	spool, err := a.readSpool(c.Context(), api)
	if err != nil {
		return err
	}
	plan, mistakes := apply.NewPlan(files, spool, a.prune)
	if err := reportMistakes(c.ErrOrStderr(), mistakes); err != nil {
		return err
	}
	if a.prune {
		if err := checkSubdirectories(args[0], plan); err != nil {
			return err
		}
	}
	if a.shared {
		plan.WithoutFile = []apply.Object{}
	}
	out := c.OutOrStdout()
	if a.json {
		err := a.carryOut(c.Context(), api, plan)
		return cmp.Or(err, term.PrintJSON(out, plan))
	}
	if _, err := io.WriteString(out, plan.Text()); err != nil {
		return exit.OutputError(err)
	}
	printed := len(plan.Warnings)
	err = a.carryOut(c.Context(), api, plan)
	for _, warning := range plan.Warnings[printed:] {
		noteWarning(c.ErrOrStderr(), warning)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, planOutcome(plan))
	return exit.OutputError(err)
}

func (a *applier) readFiles(directory string, stderr io.Writer) ([]queuefile.File, error) {
	found, err := queuefile.ReadDirectory(directory)
	if err != nil {
		return nil, exit.Usagef("cannot read the directory: %v", err)
	}
	for _, path := range found.Skipped {
		if nested, _ := queuefile.ReadDirectory(path); a.prune && len(nested.Files) > 0 {
			return nil, exit.Usagef("nothing was changed: subdirectories are not read, so --prune would delete what %s declares; move those files up or away", path)
		}
		noteWarning(stderr, "skipped "+path+", because its name does not end in .yaml or .yml")
	}
	if isEmpty := len(found.Files)+len(found.Mistakes) == 0; isEmpty && a.prune {
		return nil, exit.Usagef("nothing was changed: %s has no queue files, so --prune would delete everything; check the path", directory)
	}
	return found.Files, reportMistakes(stderr, found.Mistakes)
}

// filesBelow returns the queue files in those of the paths that are directories, at any depth. It reads each directory
// once, because symbolic links can form a cycle.
func filesBelow(paths []string, visited map[string]bool) (files []queuefile.File) {
	for _, path := range paths {
		resolved, err := filepath.EvalSymlinks(path)
		if err != nil || visited[resolved] {
			continue
		}
		visited[resolved] = true
		nested, _ := queuefile.ReadDirectory(path) // Anything else declares nothing.
		files = slices.Concat(files, nested.Files, filesBelow(nested.Skipped, visited))
	}
	return files
}

// checkSubdirectories refuses a plan that deletes something only because its file is in a subdirectory.
func checkSubdirectories(directory string, plan *apply.Plan) error {
	for _, f := range filesBelow([]string{directory}, map[string]bool{}) {
		if plan.Deletes(apply.Object{Kind: f.Kind(), Name: f.Name}) {
			return exit.Usagef("nothing was changed: subdirectories are not read, so --prune would delete what %s declares; move that file up or away", f.Path)
		}
	}
	return nil
}

// reportMistakes prints each mistake on its own line, and returns an error if there are any.
func reportMistakes(stderr io.Writer, mistakes []error) error {
	if len(mistakes) == 0 {
		return nil
	}
	for _, mistake := range mistakes {
		fmt.Fprintln(stderr, term.OneLine(mistake))
	}
	return exit.Usagef("nothing was changed: correct the errors above")
}

// readSpool refuses a key without the scope admin or peek. The API omits what such a key may not see, so its plan
// would be wrong.
func (a *applier) readSpool(ctx context.Context, api *client.Client) (*apply.Spool, error) {
	key, err := api.OwnKey(ctx)
	if err != nil {
		return nil, err
	}
	if key.IsLimited() {
		return nil, exit.Usagef("nothing was changed: the API key is limited to some queues and topics, so it cannot see the whole spool")
	}
	mayChange := slices.Contains(key.Scopes, "admin")
	if !mayChange && !slices.Contains(key.Scopes, "peek") {
		return nil, exit.Usagef("the API key cannot see quotas or the messages of schedules: use one with the scopes read and admin, or read and peek for a dry run")
	}
	if !mayChange && !a.changesNothing() {
		return nil, exit.Usagef("nothing was changed: the API key lacks the scope admin, so it is enough only for --dry-run, --check and --write-files")
	}
	quotas, err := api.Spool(ctx, a.spool)
	if err != nil {
		return nil, err
	}
	spool, err := apply.ReadSpool(ctx, api, quotas)
	if err != nil {
		return nil, err
	}
	spool.MaySend = slices.Contains(key.Scopes, "send") || a.changesNothing()
	if seesChannels := slices.Contains(key.Scopes, "admin") && key.Spools == nil; seesChannels {
		return spool, spool.ReadChannels(ctx, api)
	}
	return spool, nil
}

func (a *applier) changesNothing() bool { return a.dryRun || a.check || a.write }

// carryOut runs the plan, provided that the flags allow all of it.
func (a *applier) carryOut(ctx context.Context, api *client.Client, plan *apply.Plan) error {
	switch {
	case a.check && plan.Differs():
		return exit.Failure{Err: errors.New("the spool " + plan.Spool + " differs from its files")}
	case a.check, a.dryRun:
		return nil
	case plan.NeedsPrune():
		return exit.Usagef("nothing was changed: a schedule would run under two names; add --prune, or delete the old schedule")
	case plan.NeedsForce():
		if err := a.question.accept("the plan can delete messages or schedules, or forget deduplication keys"); err != nil {
			return err
		}
	}
	err := plan.Run(ctx, api)
	if plan.Applied == 0 {
		return advise(err, "Run the command again to finish.")
	}
	return exit.Partly(err, "only %d of %d steps are done, so run the command again to finish. This step failed", plan.Applied, len(plan.Steps))
}

func planOutcome(plan *apply.Plan) string {
	switch {
	case len(plan.Steps) == 0:
		return "There is nothing to do in the spool " + plan.Spool + "."
	case plan.Applied == 0:
		return "This was a dry run, so the spool " + plan.Spool + " was not changed."
	}
	return "The plan was applied to the spool " + plan.Spool + "."
}
