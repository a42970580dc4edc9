//go:build unix

package term

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// The system has no event for an empty pipe, so [AwaitRead] looks at intervals that double between these.
const (
	firstLook    = 10 * time.Microsecond
	longestPause = 20 * time.Millisecond
)

var errReaderLeft = errors.New("the reader closed the pipe before it had read the message")

// AwaitRead waits until everything that was written to a pipe has been read. It fails if the reader leaves first.
func AwaitRead(ctx context.Context, pipe *os.File) error {
	fd := int(pipe.Fd())
	for pause := firstLook; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		// This comes before the count, because a reader may take the rest and leave between the two.
		events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, _ = unix.Poll(events, 0) // After an interruption, the next round looks again.
		unread, err := unreadBytes(fd)
		switch {
		case err != nil || unread == 0:
			return err
		case events[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0:
			return errReaderLeft
		}
		wait := unix.NsecToTimeval(pause.Nanoseconds())
		_, _ = unix.Select(0, nil, nil, nil, &wait) // Go's own timers round a short pause up to a millisecond.
	}
	return ctx.Err()
}
