//go:build !linux && !windows

package proctree

import "os/exec"

// table is the process table of a system without /proc, which shows neither the files nor
// the environment of a process.
type table struct{}

func (table) start(cmd *exec.Cmd) error { return cmd.Start() }
