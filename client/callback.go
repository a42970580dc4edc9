package client

import (
	"context"
	"errors"
	"fmt"
	"log"
	"runtime/debug"
	"time"
)

// callbackWait is how long a consumer waits for a callback other than its handler.
const callbackWait = 2 * time.Second

var (
	errAbandoned = errors.New("did not return in time and is still running")
	errExited    = errors.New("exited its goroutine without returning")
)

type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v\n\n%s", e.value, e.stack) }

// guard calls the user's function f, and then done. That gets nil if f has returned. For a panic or runtime.Goexit, it
// gets an error that begins with name.
func guard(name string, f func(), done func(error)) {
	returned := false
	defer func() {
		switch value := recover(); {
		case value != nil:
			done(&panicError{value, debug.Stack()})
		case !returned:
			done(fmt.Errorf("%s %w", name, errExited))
		default:
			done(nil)
		}
	}()
	f()
	returned = true
}

// isolate calls [guard] in its own goroutine. If ctx ends first, isolate returns while f is still running. The
// caller may therefore read what f writes only if the error is nil.
func isolate(ctx context.Context, name string, f func()) error {
	result := make(chan error, 1)
	go guard(name, f, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%s %w", name, errAbandoned)
	}
}

// notify calls a callback that has no result, and logs a panic or runtime.Goexit.
func notify(ctx context.Context, name string, f func()) {
	if err := isolate(ctx, name, f); err != nil && !errors.Is(err, errAbandoned) {
		log.Printf("spoolraft: a callback failed: %v", err)
	}
}

// notifyBriefly is like [notify], but waits at most callbackWait.
func notifyBriefly(name string, f func()) {
	ctx, cancel := context.WithTimeout(context.Background(), callbackWait)
	defer cancel()
	notify(ctx, name, f)
}

// warnOnce reports a server's warning, unless it is empty or has been reported before.
func (c *Client) warnOnce(warning string) {
	if warning == "" {
		return
	}
	if _, repeated := c.warned.LoadOrStore(warning, true); repeated {
		return
	}
	if c.config.OnWarning == nil {
		log.Printf("spoolraft: %s", warning)
		return
	}
	notifyBriefly("OnWarning", func() { c.config.OnWarning(warning) })
}
