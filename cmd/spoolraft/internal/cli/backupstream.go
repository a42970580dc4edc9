package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/snapshot"
)

// standardStream is the file name that stands for standard input or output.
const standardStream = "-"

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
		return Failure{fmt.Errorf("no backup was made: %w", err)}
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
	if file, ok := w.(*os.File); ok && hasScreen(file) {
		return usagef("a backup is binary data, so it was not written to the terminal: redirect or pipe it")
	}
	if mixesWith(w, c.ErrOrStderr()) {
		return usagef("no backup was made, because standard error goes to the same place and its messages would damage the backup: " +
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
	s, lost, err := snapshot.Scan(io.TeeReader(&patient{body, time.Duration(r.timeout), stop}, out), nil)
	if err != nil {
		return incompleteStream(err)
	}
	return r.summarize(c, c.ErrOrStderr(), standardStream, s, lost)
}

func incompleteStream(err error) error {
	return Failure{fmt.Errorf("the backup is incomplete, so discard what was written: %w", err)}
}

// wrappers lists the compression and encryption formats that backups are commonly piped into. Each format
// is recognized by its first bytes.
var wrappers = []struct{ prefix, what, undo string }{
	{"\x1f\x8b", "compressed with gzip", "gzip -dc"},
	{"\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc"},
	{"\xfd7zXZ\x00", "compressed with xz", "xz -dc"},
	{"BZh", "compressed with bzip2", "bzip2 -dc"},
	{"age-encryption.org/", "encrypted with age", "age -d"},
	{"-----BEGIN AGE ", "encrypted with age", "age -d"},
	{"-----BEGIN PGP ", "encrypted with GnuPG", "gpg -d"},
	{"Salted__", "encrypted with OpenSSL", "openssl enc -d"},
	{"RCLONE\x00\x00", "encrypted with rclone", "rclone cat of its crypt remote"},
}

// checkUnwrapped returns a specific error if the input is empty, compressed or encrypted. Without this
// check, such input would be reported as a damaged backup.
func checkUnwrapped(r *bufio.Reader) error {
	start, err := r.Peek(32)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return fmt.Errorf("it cannot be read: %w", err)
	case len(start) == 0:
		return errors.New("it is empty, so the command that should have written it has probably failed")
	}
	for _, w := range wrappers {
		if bytes.HasPrefix(start, []byte(w.prefix)) {
			return fmt.Errorf("it is %s. Pipe it through %s, and give - as the file name", w.what, w.undo)
		}
	}
	return nil
}
