package deadconn

import (
	"math"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/testsite"
)

func eachTransport(t *testing.T, test func(*testing.T, *testsite.Site)) {
	for name, wrap := range map[string]func(*http.Transport) http.RoundTripper{
		"client":   client.NewTransport, // It must follow the same rule for timeouts.
		"services": func(base *http.Transport) http.RoundTripper { return ForServices(base) },
	} {
		for protocol, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
			t.Run(name+" "+protocol, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, testsite.New(t, http2, wrap)) })
			})
		}
	}
}

func TestOneTimeoutLeavesAllDeadConnections(t *testing.T) {
	eachTransport(t, func(t *testing.T, s *testsite.Site) {
		for range 3 {
			var requests sync.WaitGroup
			for range 4 {
				requests.Go(func() { s.MustPost(1, time.Second) })
			}
			requests.Wait()
			s.Frozen.Store(s.Dialed.Load())
			requests.Go(func() { s.Post(1, 0, time.Minute) }) // It keeps an HTTP/2 connection from being idle.
			if s.Post(1, 0, 2*time.Second) == nil {
				t.Error("a frozen connection responded")
			}
			if err := s.Post(1, 0, time.Second); err != nil {
				t.Errorf("the retry failed: %v", err)
			}
			requests.Wait()
			time.Sleep(minPoolAge) // The clock is virtual.
		}
	})
}

func TestRepeatedTimeoutsCauseNoStormOfHandshakes(t *testing.T) {
	eachTransport(t, func(t *testing.T, s *testsite.Site) {
		const callers, timeouts = 10, 10
		for range timeouts {
			var requests sync.WaitGroup
			for range callers {
				requests.Go(func() { s.MustPost(1, time.Second) })
			}
			requests.Wait()
			s.Post(1, time.Minute, time.Second)
		}
		if dialed := s.Dialed.Load(); dialed > 2*callers+timeouts {
			t.Errorf("%d callers opened %d connections", callers, dialed)
		}
	})
}

func TestTimeoutSparesRequestsInFlight(t *testing.T) {
	eachTransport(t, func(_ *testing.T, s *testsite.Site) {
		s.MustPost(1, 0)
		go s.Post(1, time.Minute, time.Second)
		s.MustPost(1, 5*time.Minute)
	})
}

func TestServerWithABlockedThreadIsAwaited(t *testing.T) {
	eachTransport(t, func(_ *testing.T, s *testsite.Site) {
		s.MustPost(1, 0)
		s.Frozen.Store(math.MaxInt64)
		time.AfterFunc(time.Minute, func() { s.Frozen.Store(0) })
		s.MustPost(1, 5*time.Second)
	})
}

func TestBusyProcessKeepsItsJobWhileSiblingsGetTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testsite.New(t, true, ForServices)
		s.MustPost(1, 0)
		s.Frozen.Store(s.Dialed.Load())
		time.AfterFunc(10*time.Second, func() {
			if err := s.Post(1, 0, time.Second); err != nil {
				t.Errorf("the next job failed: %v", err)
			}
		})
		time.AfterFunc(time.Minute, func() { s.Frozen.Store(0) })
		s.MustPost(1, 0)
	})
}

func TestServiceGetsNoPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testsite.New(t, true, ForServices)
		time.AfterFunc(time.Second, func() { s.Packets.Store(0) })
		time.AfterFunc(time.Minute, func() {
			if n := s.Packets.Load(); n > 0 {
				t.Errorf("%d packets were sent during the job", n)
			}
		})
		s.MustPost(1, 2*time.Minute)
	})
}

func TestNewConnectionAwaitsABusyService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testsite.New(t, true, func(base *http.Transport) *Transport {
			base.TLSHandshakeTimeout = 10 * time.Second
			return ForServices(base)
		})
		s.MustPost(1, 12*time.Second)
		s.Frozen.Store(math.MaxInt64)
		time.AfterFunc(time.Minute, func() { s.Frozen.Store(0) })
		s.MustPost(1, 0)
	})
}
