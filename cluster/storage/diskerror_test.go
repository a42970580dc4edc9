package storage

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestADeniedPermissionNamesTheUserAndNotTheDisk(t *testing.T) {
	for _, writing := range []bool{false, true} {
		text := DiskError{"/data", writing, &fs.PathError{Op: "open", Path: "/data/lock", Err: syscall.EACCES}}.Error()
		if !strings.Contains(text, fmt.Sprint("user ", os.Getuid())) || strings.Contains(text, "disk") {
			t.Errorf("the error is %q", text)
		}
	}
}
