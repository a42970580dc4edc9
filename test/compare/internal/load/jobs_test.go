package load

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAJobEndsWhenItsHandlerStarts(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		delivery, response, want time.Duration
		sendErr                  error
		fails                    bool
	}{
		"after the response":  {delivery: 5 * time.Second, response: time.Second, want: 5 * time.Second},
		"before the response": {delivery: time.Second, response: 5 * time.Second, want: time.Second},
		"too late":            {delivery: time.Hour, response: time.Second, want: time.Minute, fails: true},
		"refused":             {delivery: time.Hour, response: time.Second, want: time.Second, sendErr: refused, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				jobs := &Jobs{Timeout: time.Minute}
				client := jobs.UntilHandled(func(_ string, payload []byte) error {
					if len(payload) != 256 {
						t.Errorf("the payload has %d bytes", len(payload))
					}
					jobs.Handle([]byte("another job"))
					time.AfterFunc(c.delivery, func() { jobs.Handle(payload); jobs.Handle(payload) })
					time.Sleep(c.response)
					return c.sendErr
				})
				start := time.Now()
				err := client("key", make([]byte, 256))
				if took := time.Since(start); took != c.want || (err != nil) != c.fails {
					t.Errorf("the job ended after %v with %v", took, err)
				}
				time.Sleep(2 * time.Hour)
			})
		})
	}
}
