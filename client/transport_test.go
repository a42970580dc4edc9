package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/internal/testsite"
)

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
	receive := c.receiveCall("q", "/recv", ReceiveOptions{})
	for name, test := range map[string]struct {
		call call
		want bool
	}{
		"read":          {call{}, true},
		"ack":           {c.settleCall(Settle{Op: OpAck}), true},
		"keyed receive": {receive.keyed("k"), true},
		"receive":       {receive, false},
		"keyed send":    {(&Message{Key: "k"}).call(""), true},
		"large send":    {(&Message{Key: "k", Payload: make([]byte, 1<<20)}).call(""), false},
		"send":          {new(Message).call(""), false},
	} {
		if c.isExpendable(test.call) != test.want || withoutRetries.isExpendable(test.call) {
			t.Errorf("%s: want %v with retries, and false without", name, test.want)
		}
	}
}
