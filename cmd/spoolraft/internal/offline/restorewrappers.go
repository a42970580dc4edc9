package offline

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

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
