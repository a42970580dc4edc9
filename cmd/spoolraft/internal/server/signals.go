package server

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// untilSignal returns a context that the first stop signal cancels. Later signals have their
// default effect. It also ignores SIGPIPE, so that closed output does not stop the node.
func untilSignal(parent context.Context, more ...os.Signal) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGPIPE)
	ctx, cancel := signal.NotifyContext(parent, append(more, syscall.SIGINT, syscall.SIGTERM)...)
	context.AfterFunc(ctx, cancel)
	return ctx, cancel
}

// hangups returns a channel of SIGHUP signals, which request a reload. From then on, SIGHUP
// does not end the process.
func hangups() <-chan os.Signal {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}
