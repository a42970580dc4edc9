package term

import "golang.org/x/sys/unix"

// unreadBytes also takes a socket. That forgets its unread bytes when the reader leaves, but gets an error first.
func unreadBytes(pipe int) (int, error) {
	unread, err := unix.IoctlGetInt(pipe, unix.SIOCOUTQ)
	if isPipe := err != nil; isPipe {
		return unix.IoctlGetInt(pipe, unix.TIOCINQ)
	}
	if pending, _ := unix.GetsockoptInt(pipe, unix.SOL_SOCKET, unix.SO_ERROR); pending != 0 {
		return 0, errReaderLeft
	}
	return unread, nil
}
