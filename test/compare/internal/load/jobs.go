package load

import (
	"bytes"
	"errors"
	"sync"
	"time"
)

// Jobs connects sends with the handlers of their messages, so that an operation can end when its handler starts.
type Jobs struct {
	Timeout time.Duration // how long an operation waits for its handler

	waiting sync.Map // maps a key to the channel that Handle closes
}

// UntilHandled returns a client that sends with the given one, and returns as soon as [Jobs.Handle] gets the message.
// That can be before the send has its response. The client replaces the start of each payload with the key.
func (j *Jobs) UntilHandled(send Client) Client {
	var sending sync.Mutex
	return func(key string, payload []byte) error {
		started, failed := make(chan struct{}), make(chan error, 1)
		j.waiting.Store(key, started)
		defer j.waiting.Delete(key)
		marked := append([]byte(key+" "), payload[min(len(key)+1, len(payload)):]...)
		go func() {
			sending.Lock()
			defer sending.Unlock()
			if err := send(key, marked); err != nil {
				failed <- err
			}
		}()
		select {
		case <-started:
			return nil
		case err := <-failed:
			return err
		case <-time.After(j.Timeout):
			return errors.New("no handler got the message")
		}
	}
}

// Handle ends the operation that sent the payload. It ignores a repeated delivery.
func (j *Jobs) Handle(payload []byte) {
	key, _, _ := bytes.Cut(payload, []byte(" "))
	if started, ok := j.waiting.LoadAndDelete(string(key)); ok {
		close(started.(chan struct{}))
	}
}
