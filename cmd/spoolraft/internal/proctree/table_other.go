//go:build !linux && !windows

package proctree

import "os/exec"

// table is the process table of a system without /proc. Such a system does not expose the open files or
// the environment of a process.
type table struct{}

func (table) start(cmd *exec.Cmd) error { return cmd.Start() }
