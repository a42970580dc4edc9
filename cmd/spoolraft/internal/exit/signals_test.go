package exit

import (
	"context"
	"os"
	"syscall"
	"testing"
)

// timeout(1) sends its signal twice. The duplicate must not be mistaken for a second stop request, which
// would cut a graceful shutdown short.
func TestSignalsThatArriveTogetherCountOnce(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	signals := make(chan os.Signal, 2)
	signals <- syscall.SIGTERM
	second, ok := awaitTwoRequests(signals, cancel, func() {
		signals <- syscall.SIGTERM
		signals <- syscall.SIGHUP
		close(signals)
	})
	if first := context.Cause(ctx); ok || first != (Interruption{syscall.SIGTERM}) {
		t.Errorf("the first request is %v, and the second %v", first, second)
	}
}
