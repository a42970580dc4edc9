package cli

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestOptionalInputIsAwaitedOnlyBriefly(t *testing.T) {
	for silence, want := range map[time.Duration]string{time.Second: "payload", time.Hour: ""} {
		synctest.Test(t, func(t *testing.T) {
			r, w := io.Pipe()
			defer w.Close()
			timer := time.AfterFunc(silence, func() {
				io.WriteString(w, "payload")
				w.Close()
			})
			defer timer.Stop()
			var got []byte
			if in := awaitInput(r); in != nil {
				got, _ = io.ReadAll(in)
			}
			if string(got) != want {
				t.Errorf("after %v of silence, the input is %q", silence, got)
			}
		})
	}
}
