package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/offline"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
	"github.com/spoolraft/spoolraft/snapshot"
)

// backupFlags holds the flags for scheduled backups.
type backupFlags struct {
	keep         int
	every        term.Seconds
	allowMissing bool
}

func backupCommand() *cobra.Command {
	var (
		r remote
		f backupFlags
	)
	c := &cobra.Command{
		Use:   "backup FILE|DIR|-",
		Short: "Back up a running cluster to a file or a stream",
		Long: `Back up a running cluster to a file. The backup is a consistent snapshot that includes
every change acknowledged before it started. It is written to a .part file and renamed
once its checksums match. This also works with the servers of later releases.

Given a directory, the command names the file after the current time. --keep removes older
backups, and --every repeats the backup until the command is stopped, even after a failure.
A restart of the command adds no extra backup. cluster status warns if two backups are missed.

A node may use the same disk, so a backup fails unless it can leave twice a node's disk reserve
free. That is 2 GiB or more, but at most half the disk. With --keep, the command removes older
backups to make room, but never the newest.

Given -, a named pipe or a device, the command streams the backup and prints its summary to
standard error. A failed stream is incomplete, so check the exit code (in Bash: set -o pipefail).

A backup contains every payload and the secret that signs leases, so protect it like the
data directories. Requires an API key with the backup or admin scope. Any node can serve a
backup; use a follower to keep load off the leader.

If no reachable node has a good copy of a payload, the backup is saved without it. The command
then lists the affected messages and removes no older backups.

Exit codes: 0 if the backup was saved; 1 or 4 if it was not, and no file is left behind;
5 if it was saved but lacks payloads, or older backups could not be removed.`,
		Example: `  spoolraft backup cluster.backup
  spoolraft backup /var/backups/spoolraft --every 6h --keep 28
  spoolraft backup - | gzip > cluster.backup.gz
  spoolraft backup verify cluster.backup`,
		GroupID: groupServer,
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().IntVar(&f.keep, "keep", 0, "number of backups to keep in the directory (0: all)")
	c.Flags().Var(&f.every, "every", "interval between backups into the directory (0: back up once)")
	c.Flags().BoolVar(&f.allowMissing, "allow-missing-payloads", false, "exit with 0 even if the backup lacks payloads, so that a job goes on to upload it")
	run := func(c *cobra.Command, api *client.Client, args []string) error {
		info, err := os.Stat(args[0])
		dir := err == nil && info.IsDir() && args[0] != term.StandardStream
		switch {
		case !dir && (f.keep != 0 || f.every != 0):
			return exit.Usagef("--keep and --every need a directory, but %s is not one", args[0])
		case f.keep < 0:
			return exit.Usagef("--keep must be at least 1, or 0 for all")
		case args[0] == term.StandardStream, err == nil && isFile(c.OutOrStdout(), info):
			return r.stream(c, api, c.OutOrStdout())
		case err == nil && !dir && !info.Mode().IsRegular():
			return r.streamToFile(c, api, args[0])
		}
		ctx, stop := exit.UntilSignal(c.Context())
		defer stop()
		c.SetContext(ctx)
		if !dir {
			return r.backUp(c, api, r.roomIn(c, filepath.Dir(args[0]), false), args[0]+partSuffix, args[0])
		}
		return r.backUpInto(c, api, args[0], f)
	}
	r.spoolless(c, func(c *cobra.Command, api *client.Client, args []string) error {
		err := run(c, api, args)
		if f.allowMissing && errors.As(err, new(missingPayloads)) {
			return nil
		}
		return err
	})
	c.AddCommand(offline.BackupVerifyCommand(), backupConfirmCommand())
	return c
}

const (
	// retryBackupAfter is the longest wait before a failed scheduled backup is retried, unless it has lacked room.
	retryBackupAfter = time.Minute
	// checkRoomEvery is how often scheduled backups give way to a node's growing data.
	checkRoomEvery = 5 * time.Second
)

func (r *remote) roomIn(c *cobra.Command, dir string, mayRemove bool) backupRoom {
	return backupRoom{dir: dir, reserve: r.answer.diskReserve.Load, mayRemove: mayRemove, notes: c.ErrOrStderr()}
}

// backUpInto writes a backup into dir. If f.every is set, it keeps writing backups at that interval.
func (r *remote) backUpInto(c *cobra.Command, api *client.Client, dir string, f backupFlags) error {
	ctx, every := c.Context(), time.Duration(f.every)
	room := r.roomIn(c, dir, f.keep > 0)
	wait := untilDue(dir, every, time.Now())
	if wait > 0 {
		term.Notef(c.ErrOrStderr(), "%s has a recent backup, so the next backup starts in %v", dir, wait.Round(time.Second))
	}
	for {
		if wait > 0 && !keepRoomFor(ctx, wait, room) {
			return nil
		}
		wait = every
		begun := time.Now()
		name := begun.UTC().Format(backupName)
		err := r.backUp(c, api, room, filepath.Join(dir, "spoolraft"+partSuffix), filepath.Join(dir, name))
		if err != nil && !errors.As(err, new(exit.Unfinished)) && !errors.Is(err, errNoRoom) {
			wait = min(wait, retryBackupAfter)
		} else if err == nil && f.keep > 0 {
			err = prune(dir, name, f.keep)
		}
		if err == nil && f.every != 0 {
			interval := every + time.Since(begun) // The next backup will take about as long as this one.
			err = exit.Partly(api.ConfirmBackupEvery(ctx, interval), "the backup was saved, but the cluster did not record it")
		}
		switch {
		case f.every == 0:
			return err
		case ctx.Err() != nil:
			return nil
		case err != nil:
			fmt.Fprintf(c.ErrOrStderr(), "spoolraft: %s; the next backup starts in %v\n", term.OneLine(err), wait)
		}
	}
}

// keepRoomFor waits, and meanwhile removes backups if the disk fills. It reports false if ctx ends first.
func keepRoomFor(ctx context.Context, wait time.Duration, room backupRoom) bool {
	due, check := time.After(wait), time.Tick(checkRoomEvery)
	for {
		select {
		case <-check:
			_ = room.makeFor(0) // The next backup reports a lack of room.
		case <-due:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

const (
	backupName = "spoolraft-20060102T150405.000Z.backup"
	partSuffix = ".part" // marks a backup file that is still being written
)

// isBackupName reports whether name has the format of the file names that the backup command generates.
func isBackupName(name string) bool {
	at, err := time.Parse(backupName, name)
	return err == nil && at.Format(backupName) == name
}

// prune removes the oldest backups in dir, so that at most keep backups remain. It never removes the
// backup that was just written (the parameter "made"), even if the clock was set back and that backup
// looks old. prune ignores files whose names the backup command did not generate.
func prune(dir, made string, keep int) error {
	entries, err := backupsIn(dir)
	if err != nil {
		return exit.Partly(err, "the backup was saved, but older backups could not be listed")
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name() == made })
	for _, e := range entries[:max(0, len(entries)-(keep-1))] {
		err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
	}
	return exit.Partly(err, "the backup was saved, but older backups could not be removed")
}

// backUp makes one backup and prints a summary of its contents.
func (r *remote) backUp(c *cobra.Command, api *client.Client, room backupRoom, part, path string) error {
	s, lost, err := download(c.Context(), api, time.Duration(r.timeout), room, part, path, c.ErrOrStderr())
	if err != nil {
		return err
	}
	return r.summarize(c, c.OutOrStdout(), path, s, lost)
}

// summarize prints a summary of a finished backup. It returns an error if the backup lacks some payloads.
func (r *remote) summarize(c *cobra.Command, to io.Writer, path string, s snapshot.Summary, lost snapshot.Losses) (err error) {
	offline.WarnOfLosses(c.ErrOrStderr(), lost)
	if r.json {
		err = term.PrintJSON(to, offline.NewBackupLine(path, s, lost))
	} else {
		_, err = fmt.Fprintf(to, "%s: %s\n", path, offline.BackupContents(s))
		err = exit.OutputError(err)
	}
	if err == nil && len(lost) > 0 {
		return missingPayloads{exit.Unfinished{Text: fmt.Sprintf("the backup was saved, but %d of its %d messages have no payload", lost.Messages(), s.Messages)}}
	}
	return err
}

// missingPayloads is the error for a backup that was saved without some payloads.
type missingPayloads struct{ exit.Unfinished }

func (e missingPayloads) Unwrap() error { return e.Unfinished }

// download writes a backup to the temporary file named by the parameter part. Once the file is complete
// and fsynced, download renames it to path. The timeout limits each pause in the stream, not the whole
// download.
func download(ctx context.Context, api *client.Client, timeout time.Duration, room backupRoom, part, path string, progress io.Writer) (s snapshot.Summary, lost snapshot.Losses, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	body, err := api.Backup(ctx)
	if err != nil {
		return s, lost, err
	}
	defer body.Close()
	file, err := openPart(part)
	if err != nil {
		return s, lost, exit.Failure{Err: fmt.Errorf("no backup was made: %w", err)}
	}
	defer file.Close()
	name := part
	defer func() {
		if err != nil {
			err = exit.Failure{Err: fmt.Errorf("no backup was made: %w", errors.Join(err, durable.Remove(file, name)))}
		}
	}()
	if s, lost, err = snapshot.CheckBackup(io.TeeReader(&patient{body, timeout, stop}, &meter{w: &roomWriter{w: file, room: room}, progress: progress, reported: time.Now()})); err != nil {
		return s, lost, err
	}
	if err = file.Sync(); err != nil {
		return s, lost, err
	}
	if err = durable.Rename(file, path); err != nil {
		return s, lost, err
	}
	name = path
	return s, lost, durable.SyncDir(filepath.Dir(path))
}

// openPart creates or truncates the temporary file of a backup, and locks it. Without the lock, two
// commands could write to the file concurrently, and each would report the mixed content as a valid
// backup.
func openPart(name string) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	locked := durable.Lock(file, false) // Errors other than ErrLocked are ignored, because some file systems have no locks.
	ours, _ := file.Stat()
	there, _ := os.Stat(name)
	// Check that the path still refers to the open file. Another command may have renamed the file to its
	// final name in the meantime, and truncating it would then destroy a finished backup.
	if errors.Is(locked, durable.ErrLocked) || !os.SameFile(ours, there) {
		err = fmt.Errorf("another backup is being written to %s", name)
	} else {
		err = file.Truncate(0)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// patient is a reader that fails if a single read takes longer than the timeout.
type patient struct {
	r       io.Reader
	timeout time.Duration
	stop    context.CancelFunc // interrupts the read
}

func (p *patient) Read(b []byte) (int, error) {
	late := time.AfterFunc(p.timeout, p.stop)
	n, err := p.r.Read(b)
	if !late.Stop() && err != nil {
		err = fmt.Errorf("the server has sent nothing more for %v: try again, or increase --timeout", p.timeout)
	} else if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the node ended its response early: see the node's log, then try again or use another node")
	}
	return n, err
}

// meter is a writer that periodically reports how much has been written.
type meter struct {
	w        io.Writer
	progress io.Writer
	written  int64
	reported time.Time
}

const progressEvery = 2 * time.Second

func (m *meter) Write(b []byte) (int, error) {
	n, err := m.w.Write(b)
	m.written += int64(n)
	if now := time.Now(); now.Sub(m.reported) >= progressEvery {
		m.reported = now
		fmt.Fprintf(m.progress, "%d MB so far\n", m.written>>20)
	}
	return n, err
}
