package deadconn

import (
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func eachTransport(t *testing.T, test func(*testing.T, *site)) {
	for name, wrap := range map[string]func(*http.Transport) *Transport{"own": New, "services": ForServices, "borrowed": Borrow} {
		for protocol, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
			t.Run(name+" "+protocol, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newSite(t, http2, wrap)) })
			})
		}
	}
}

func TestOneTimeoutLeavesAllDeadConnections(t *testing.T) {
	eachTransport(t, func(t *testing.T, s *site) {
		for range 3 {
			var requests sync.WaitGroup
			for range 4 {
				requests.Go(func() { s.mustPost(1, time.Second) })
			}
			requests.Wait()
			s.frozen.Store(s.dialed.Load())
			requests.Go(func() { s.post(1, 0, time.Minute) }) // It keeps an HTTP/2 connection from being idle.
			if s.post(1, 0, 2*time.Second) == nil {
				t.Error("a frozen connection responded")
			}
			if err := s.post(1, 0, time.Second); err != nil {
				t.Errorf("the retry failed: %v", err)
			}
			requests.Wait()
			time.Sleep(minPoolAge) // The clock is virtual.
		}
	})
}

func TestRepeatedTimeoutsCauseNoStormOfHandshakes(t *testing.T) {
	eachTransport(t, func(t *testing.T, s *site) {
		const callers, timeouts = 10, 10
		for range timeouts {
			var requests sync.WaitGroup
			for range callers {
				requests.Go(func() { s.mustPost(1, time.Second) })
			}
			requests.Wait()
			s.post(1, time.Minute, time.Second)
		}
		if dialed := s.dialed.Load(); dialed > 2*callers+timeouts {
			t.Errorf("%d callers opened %d connections", callers, dialed)
		}
	})
}

func TestTimeoutSparesRequestsInFlight(t *testing.T) {
	eachTransport(t, func(_ *testing.T, s *site) {
		s.mustPost(1, 0)
		go s.post(1, time.Minute, time.Second)
		s.mustPost(1, 5*time.Minute)
	})
}

func TestSilentHTTP2ConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true, New)
		s.mustPost(1<<20, 0)
		s.frozen.Store(s.dialed.Load())
		if err := s.post(1, 0, 10*time.Second); !errors.Is(err, errDead) {
			t.Errorf("the request ended with %v", err)
		}
		s.mustPost(1, 0)
	})
}

func TestServerWithABlockedThreadIsAwaited(t *testing.T) {
	eachTransport(t, func(_ *testing.T, s *site) {
		s.mustPost(1, 0)
		s.frozen.Store(math.MaxInt64)
		time.AfterFunc(time.Minute, func() { s.frozen.Store(0) })
		s.mustPost(1, 5*time.Second)
	})
}

func TestBusyProcessKeepsItsJobWhileSiblingsGetTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true, ForServices)
		s.mustPost(1, 0)
		s.frozen.Store(s.dialed.Load())
		time.AfterFunc(10*time.Second, func() {
			if err := s.post(1, 0, time.Second); err != nil {
				t.Errorf("the next job failed: %v", err)
			}
		})
		time.AfterFunc(time.Minute, func() { s.frozen.Store(0) })
		s.mustPost(1, 0)
	})
}

func TestServiceGetsNoPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true, ForServices)
		time.AfterFunc(time.Second, func() { s.packets.Store(0) })
		time.AfterFunc(time.Minute, func() {
			if n := s.packets.Load(); n > 0 {
				t.Errorf("%d packets were sent during the job", n)
			}
		})
		s.mustPost(1, 2*time.Minute)
	})
}

func TestSlowLinkIsKept(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, true, New)
			s.rate = (slowestLink + 100) << random.IntN(5)
			s.mustPost(1, 0)
			var requests sync.WaitGroup
			for range 1 + random.IntN(4) {
				size, work := 1<<random.IntN(20), time.Duration(random.IntN(30))*time.Second
				requests.Go(func() { s.mustPost(size, work) })
			}
			requests.Wait()
		})
	}
}

func TestNewConnectionAwaitsABusyService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true, func(base *http.Transport) *Transport {
			base.TLSHandshakeTimeout = 10 * time.Second
			return ForServices(base)
		})
		s.mustPost(1, 12*time.Second)
		s.frozen.Store(math.MaxInt64)
		time.AfterFunc(time.Minute, func() { s.frozen.Store(0) })
		s.mustPost(1, 0)
	})
}
