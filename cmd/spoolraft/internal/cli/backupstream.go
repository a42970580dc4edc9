package cli

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/snapshot"
)

// isFile reports whether w writes to the file that info describes. For example, standard output
// writes to /dev/stdout.
func isFile(w io.Writer, info fs.FileInfo) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	own, err := file.Stat()
	return err == nil && os.SameFile(own, info)
}

// mixesWith reports whether both writers write to the same file or pipe, as standard output and standard
// error do after 2>&1 and under nohup. It reports false if they share a character device such as
// /dev/null.
func mixesWith(w, other io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice == 0 && isFile(other, info)
}

// streamToFile writes a backup directly to a named pipe or a device. It uses no temporary file, because
// renaming that file to path would replace the pipe or device.
func (r *remote) streamToFile(c *cobra.Command, api *client.Client, path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return exit.Failure{Err: fmt.Errorf("no backup was made: %w", err)}
	}
	err = r.stream(c, api, file)
	if closed := file.Close(); err == nil && closed != nil {
		return incompleteStream(closed)
	}
	return err
}

// stream writes a backup to w, and verifies its checksums on the way. It does not catch signals,
// because it has no temporary file to remove. A signal therefore ends the process at once, even
// while a write blocks.
func (r *remote) stream(c *cobra.Command, api *client.Client, w io.Writer) error {
	if term.IsTerminal(w) {
		return exit.Usagef("a backup is binary data, so it was not written to the terminal: redirect or pipe it")
	}
	if mixesWith(w, c.ErrOrStderr()) {
		return exit.Usagef("no backup was made, because standard error goes to the same place and its messages would damage the backup: " +
			"redirect it elsewhere, as in 2> backup.log")
	}
	ctx, stop := context.WithCancel(c.Context())
	defer stop()
	body, err := api.Backup(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	out := &meter{w: w, progress: c.ErrOrStderr(), reported: time.Now()}
	s, lost, err := snapshot.CheckBackup(io.TeeReader(&patient{body, time.Duration(r.timeout), stop}, out))
	if err != nil {
		return incompleteStream(err)
	}
	return r.summarize(c, c.ErrOrStderr(), term.StandardStream, s, lost)
}

func incompleteStream(err error) error {
	return exit.Failure{Err: fmt.Errorf("the backup is incomplete, so discard what was written: %w", err)}
}
