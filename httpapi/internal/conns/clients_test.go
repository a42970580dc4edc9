package conns

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// A proxy may have sent another key's request on a connection just as its owner has to give it up.
func TestADisplacedConnectionCanServeAnotherKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := NewClients(Config{MaxConnections: 4, Metrics: prometheus.NewRegistry()})
		if err != nil {
			t.Fatal(err)
		}
		const large, small = 1, 2
		var requests []*http.Request
		for _, key := range []uint64{large, large, large, large, small} {
			s := &socket{TCPConn: new(net.TCPConn), clients: c}
			c.byAddress.add(s, 0)
			r := new(http.Request).WithContext(context.WithValue(t.Context(), socketKey{}, s))
			c.Claim(r, key)
			requests = append(requests, r)
			time.Sleep(time.Millisecond)
		}
		if c.Claim(requests[0], large) || !c.Claim(requests[0], small) {
			t.Error("only the small key should get the displaced connection")
		}
		time.Sleep(2 * leavingTime)
		if !c.Claim(requests[0], small) || c.Connected() != 4 {
			t.Errorf("%d connections remain, want 4 with the one that was claimed again", c.Connected())
		}
	})
}
