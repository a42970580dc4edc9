package term

import (
	"context"
	"os"
)

// AwaitRead waits until everything that was written to a pipe has been read. On Windows, that is what flushing does.
func AwaitRead(_ context.Context, pipe *os.File) error { return pipe.Sync() }
