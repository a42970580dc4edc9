package term

import "golang.org/x/sys/unix"

func unreadBytes(pipe int) (int, error) { return unix.IoctlGetInt(pipe, unix.TIOCINQ) }
