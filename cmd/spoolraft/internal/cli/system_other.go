//go:build !windows

package cli

import "syscall"

// connectionRefused is the error for connecting to a port without a listener.
const connectionRefused = syscall.ECONNREFUSED
