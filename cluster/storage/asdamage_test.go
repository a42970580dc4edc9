package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestAsDamage(t *testing.T) {
	path := filepath.Join("d", "f")
	for _, tt := range []struct {
		err  error
		disk bool
		say  string
	}{
		{errors.New("bad page"), false, "is damaged"},
		{&os.PathError{Op: "open", Path: path, Err: syscall.ENOENT}, false, "is damaged"},
		{&os.PathError{Op: "read", Path: path, Err: syscall.EIO}, true, "cannot be read"},
		{fmt.Errorf("mmap: %w", syscall.EROFS), true, "cannot be read"},
		{fmt.Errorf("x: %w", syscall.ENOSPC), true, "full"},
		{&os.PathError{Op: "open", Path: path, Err: syscall.EMFILE}, true, "lacks file descriptors"},
		{DamagedError{path, "x", syscall.EIO}, false, "is damaged"},
	} {
		err := asDamage(path, "it cannot be opened", tt.err)
		if d := (DiskError{}); errors.As(err, &d) != tt.disk || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), tt.say) {
			t.Errorf("%v became %v", tt.err, err)
		}
	}
}
