//go:build !linux

package sim

import (
	"errors"
	"os/exec"
)

func ownMounts(*exec.Cmd) bool     { return false }
func mountDisk(string, int) error  { return errors.ErrUnsupported }
func resizeDisk(string, int) error { return errors.ErrUnsupported }
