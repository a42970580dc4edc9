package workload

import (
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// stepServer is the HTTP backend that a channel calls as a step of processing a request. It randomly
// succeeds, responds slowly, fails, hangs or drops the connection. It records each call in the test's
// history as one execution of that step.
type stepServer struct {
	http http.Server
	url  string
	rec  *history.Recorder
	seed uint64

	mu   sync.Mutex
	runs map[string]int // the number of runs of each key
}

func newStepServer(rec *history.Recorder, seed uint64) (*stepServer, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	t := &stepServer{url: "http://" + ln.Addr().String(), rec: rec, seed: seed, runs: map[string]int{}}
	t.http.Handler = t
	go func() { _ = t.http.Serve(ln) }()
	return t, nil
}

// ServeHTTP implements http.Handler. Its behavior depends on the seed, the deduplication key in the
// request's body, and the number of earlier requests with that key. It records the request in the test's
// history before it responds, so that every effect of the response comes later in the history.
func (t *stepServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	payload := string(body)
	key, _, _ := strings.Cut(payload, "#")
	t.mu.Lock()
	t.runs[key]++
	run := t.runs[key]
	t.mu.Unlock()
	d := dice.New(t.seed, "step", key, run)
	o := &history.Op{Client: -1, Kind: history.Step, Key: key, Payload: payload, Outcome: history.Unknown}
	t.rec.Begin(o)
	switch d.Weighted(50, 25, 15, 5, 5) {
	case 0:
		o.Status = http.StatusOK
	case 1: // Respond slowly, but within the timeout.
		select {
		case <-time.After(d.Between(20*time.Millisecond, 400*time.Millisecond)):
			o.Status = http.StatusOK
		case <-r.Context().Done(): // The channel has abandoned the request.
		}
	case 2:
		o.Status = http.StatusInternalServerError
	case 3: // Hang until the channel abandons the request.
		<-r.Context().Done()
	case 4: // Drop the connection, which leaves the outcome unknown.
	}
	switch o.Status {
	case http.StatusOK:
		o.Outcome = history.OK
	case http.StatusInternalServerError:
		o.Outcome = history.Refused
	}
	t.rec.End(o)
	if o.Status == 0 {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(o.Status)
}
