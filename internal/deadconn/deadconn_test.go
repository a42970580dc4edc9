package deadconn

import (
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/test/support/testsite"
)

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
