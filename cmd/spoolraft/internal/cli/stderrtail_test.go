package cli

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// The reader of the log stalls for much longer than stderrWait. The failure reason must still include the
// end of standard error, unless the callback of awaitEnd reports true. A worker's callback does that once
// the job is canceled.
func TestReasonOutlastsStalledLog(t *testing.T) {
	for hurry, want := range map[bool]string{false: "start end", true: "start"} {
		synctest.Test(t, func(t *testing.T) {
			reader, log := io.Pipe()
			tail := &stderrTail{copyTo: log, ended: make(chan struct{})}
			go func() {
				defer close(tail.ended)
				_, _ = io.WriteString(tail, "start")
				_, _ = io.WriteString(tail, " end")
			}()
			time.AfterFunc(10*stderrWait, func() { reader.Close() })
			tail.awaitEnd(func() bool { return hurry })
			if got := tail.last(100); got != want {
				t.Errorf("in a hurry: %v; the reason is %q, want %q", hurry, got, want)
			}
			<-tail.ended
		})
	}
}
