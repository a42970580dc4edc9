package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/snapshot"
)

func backupConfirmCommand() *cobra.Command {
	var (
		r     remote
		every term.Seconds
	)
	c := &cobra.Command{
		Use:   "confirm [DIR]",
		Short: "Tell the cluster that a backup is safely stored",
		Long: `Tell the cluster that a backup is safely stored. Run this as the last step of a backup job,
after the upload. cluster status and the alert SpoolraftBackupOld warn once the job has
missed two of the intervals that --every names, or else after a day. backup --every confirms
its own backups.

Given a directory, the command fails instead if the newest backup there is damaged or lacks payloads.`,
		Example: `  spoolraft backup /mnt/backups --keep 28 && spoolraft backup confirm --every 6h`,
		Args:    cobra.MaximumNArgs(1),
	}
	c.Flags().Var(&every, "every", "interval at which the job runs (env SPOOLER_BACKUP_EVERY; 0: unknown)")
	return r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		var env environment
		text := env.get("SPOOLER_BACKUP_EVERY", !c.Flags().Changed("every"))
		if env.mistake != nil {
			return exit.Usagef("no backup was confirmed: %v", env.mistake)
		}
		if text != "" {
			if err := every.Set(text); err != nil {
				return exit.Usagef("invalid value %q for SPOOLER_BACKUP_EVERY: %v", text, err)
			}
		}
		if len(args) > 0 {
			if err := checkNewestBackup(args[0]); err != nil {
				return exit.Failure{Err: fmt.Errorf("no backup was confirmed: %w", err)}
			}
		}
		return api.ConfirmBackupEvery(c.Context(), time.Duration(every))
	})
}

// checkNewestBackup returns an error if the newest backup in a directory lacks the payload of any message.
func checkNewestBackup(dir string) error {
	entries, err := backupsIn(dir)
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return fmt.Errorf("spoolraft backup has not written a backup into %s", dir)
	}
	file, err := os.Open(filepath.Join(dir, entries[len(entries)-1].Name()))
	if err != nil {
		return err
	}
	defer file.Close()
	_, lost, err := snapshot.CheckBackup(file)
	if err != nil {
		return fmt.Errorf("%s: %w", file.Name(), err)
	}
	if len(lost) > 0 {
		return fmt.Errorf("%s lacks the payloads of %d messages. If a node was down, back up again once it has returned", file.Name(), lost.Messages())
	}
	return nil
}
