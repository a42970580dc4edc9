package sim

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// ownMounts gives a process a mount namespace of its own, so that its mounts end with it.
func ownMounts(cmd *exec.Cmd) bool {
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	return true
}

func mountDisk(dir string, bytes int) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", bytes))
}

func resizeDisk(dir string, bytes int) error {
	return syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", bytes))
}
