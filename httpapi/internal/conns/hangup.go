package conns

import (
	"net/http"
	"time"
)

// net/http notices that an HTTP/1 client has left by reading one byte while the handler runs. If that byte arrives, as
// a stray line break or the start of a pipelined request, it reads no more and never cancels the request's context.
// This file therefore asks the kernel, which knows of the end of a connection before the bytes in front of it are read.

// hangUpInterval is the time between two checks of a connection that net/http does not read.
const hangUpInterval = 500 * time.Millisecond

// HasHungUp reports whether the client of an HTTP/1 request has closed its connection, or only its sending side.
// Over HTTP/2, only the request's context tells.
func HasHungUp(r *http.Request) bool {
	s := socketOf(r)
	return s != nil && !s.head.multiplexed.Load() && s.isClosedByClient()
}

// HangUpWatch waits for [HasHungUp] to become true. It has no goroutine, and its timer rests while net/http reads.
type HangUpWatch struct {
	socket *socket
	timer  *time.Timer
	notify func()
}

// WatchHangUp calls notify soon after the client has left unnoticed by net/http. The caller must stop the watch, which may be nil.
func WatchHangUp(r *http.Request, notify func()) *HangUpWatch {
	s := socketOf(r)
	if s == nil || s.head.multiplexed.Load() {
		return nil
	}
	w := &HangUpWatch{socket: s, notify: notify}
	w.timer = time.AfterFunc(time.Hour, w.check) // It may fire only once the fields are set.
	s.watch.Store(w)
	w.resume()
	return w
}

func (w *HangUpWatch) resume() { w.timer.Reset(hangUpInterval) }

func (w *HangUpWatch) check() {
	stopped := w.socket.watch.Load() != w
	if stopped || w.socket.reading.Load() {
		return
	}
	if w.socket.isClosedByClient() {
		w.notify()
	} else {
		w.resume()
	}
}

// Stop ends the watch. A call of notify may still be under way.
func (w *HangUpWatch) Stop() {
	if w != nil {
		w.socket.watch.CompareAndSwap(w, nil)
		w.timer.Stop()
	}
}

// endRead records that net/http has stopped reading, perhaps for the rest of the request.
func (s *socket) endRead() {
	s.reading.Store(false)
	if w := s.watch.Load(); w != nil {
		w.resume()
	}
}
