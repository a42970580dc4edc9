package server

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// sameRequest is how long further signals count as the first. Wrappers such as npx pass on a Ctrl-C that the
// whole process group has already got.
const sameRequest = 500 * time.Millisecond

// untilSignal returns a context that is canceled by the first stop signal. Later signals have their
// default effect. untilSignal also makes the process ignore SIGPIPE, so that closed output does not stop
// the node.
func untilSignal(parent context.Context, more ...os.Signal) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGPIPE)
	ctx, cancel := signal.NotifyContext(parent, append(more, syscall.SIGINT, syscall.SIGTERM)...)
	context.AfterFunc(ctx, func() { time.AfterFunc(sameRequest, cancel) })
	return ctx, cancel
}

// hangups returns a channel that receives each SIGHUP, which is a request to reload files. After this
// call, SIGHUP no longer ends the process.
func hangups() <-chan os.Signal {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}
