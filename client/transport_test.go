package client

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/internal/deadconn"
	"github.com/spoolraft/spoolraft/test/support/testsite"
)

func eachTransport(t *testing.T, test func(*testing.T, *testsite.Site)) {
	for name, wrap := range map[string]func(*http.Transport) http.RoundTripper{
		"own":      NewTransport,
		"borrowed": borrowTransport,
		"services": func(base *http.Transport) http.RoundTripper { return deadconn.ForServices(base) }, // It must follow the same rule for timeouts.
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

func expendableSite(t *testing.T) *testsite.Site {
	s := testsite.New(t, true, NewTransport)
	s.Context = context.WithValue(s.Context, expendableKey{}, true)
	return s
}

func TestSilentHTTP2ConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := expendableSite(t)
		s.MustPost(1<<20, 0)
		s.Frozen.Store(s.Dialed.Load())
		if err := s.Post(1, 0, 10*time.Second); !errors.Is(err, errDead) {
			t.Errorf("the request ended with %v", err)
		}
		s.MustPost(1, 0)
	})
}

func TestSlowLinkIsKept(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			s := expendableSite(t)
			s.Rate = (slowestLink + 100) << random.IntN(5)
			s.MustPost(1, 0)
			var requests sync.WaitGroup
			for range 1 + random.IntN(4) {
				size, work := 1<<random.IntN(20), time.Duration(random.IntN(30))*time.Second
				requests.Go(func() { s.MustPost(size, work) })
			}
			requests.Wait()
		})
	}
}

func TestProtectedRequestOutlastsSilenceWhileOthersMoveOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testsite.New(t, true, NewTransport)
		s.MustPost(1, 0)
		s.Frozen.Store(s.Dialed.Load())
		time.AfterFunc(10*time.Second, func() {
			if err := s.Post(1, 0, time.Second); err != nil {
				t.Errorf("the next request failed: %v", err)
			}
		})
		time.AfterFunc(time.Minute, func() { s.Frozen.Store(0) })
		s.MustPost(1, 0)
	})
}

func TestLargeDownloadOutlastsSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := expendableSite(t)
		s.Rate = 10 << 10
		time.AfterFunc(15*time.Second, func() { s.Frozen.Store(s.Dialed.Load()) })
		time.AfterFunc(2*time.Minute, func() { s.Frozen.Store(0) })
		s.MustPost(100<<10, 0) // Each direction takes ten seconds.
	})
}

func TestWhichRequestsAreExpendable(t *testing.T) {
	c, withoutRetries := &Client{config: Config{RetryFor: time.Minute}}, &Client{config: Config{RetryFor: -1}}
	receive := func() call { return c.receiveCall("q", "/recv", ReceiveOptions{}) }
	for name, test := range map[string]struct {
		call call
		want bool
	}{
		"read":          {call{}, true},
		"ack":           {c.settleCall(Settle{Op: OpAck}), true},
		"keyed receive": {receive().keyed("k"), true},
		"receive":       {receive(), false},
		"keyed send":    {(&Message{Key: "k"}).call(""), true},
		"large send":    {(&Message{Key: "k", Payload: make([]byte, 1<<20)}).call(""), false},
		"send":          {new(Message).call(""), false},
	} {
		if c.isExpendable(test.call) != test.want || withoutRetries.isExpendable(test.call) {
			t.Errorf("%s: want %v with retries, and false without", name, test.want)
		}
	}
}
