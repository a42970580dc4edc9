package system

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttputil"
)

// exchange is the URI and body of an expected request, and the body of its response.
type exchange struct{ uri, request, response string }

// expecting returns a session with an in-memory server that checks each request.
func expecting(t *testing.T, exchanges ...exchange) *session {
	l, left := fasthttputil.NewInmemoryListener(), make(chan exchange, len(exchanges))
	for _, e := range exchanges {
		left <- e
	}
	close(left)
	go fasthttp.Serve(l, func(c *fasthttp.RequestCtx) {
		e := <-left
		if string(c.RequestURI()) != e.uri || string(c.PostBody()) != e.request {
			t.Errorf("got %s %q, want %s %q", c.RequestURI(), c.PostBody(), e.uri, e.request)
			c.SetStatusCode(400)
		}
		c.SetBodyString(e.response)
	})
	t.Cleanup(func() {
		if l.Close(); len(left) > 0 {
			t.Errorf("%d requests are missing", len(left))
		}
	})
	return &session{http: &fasthttp.Client{Dial: func(string) (net.Conn, error) { return l.Dial() }}}
}

func TestFillReportsRejectedItem(t *testing.T) {
	const created, unavailable = "\x03\xc9\x01\x00", "\x03\xf7\x03\x00"
	s := expecting(t, exchange{"/q/send-batch", "\x01\x01\x02" + "\x07\x02\x03k-0ab" + "\x07\x02\x03k-1cd", "\x01\x03\x02" + created + unavailable})
	if err := s.fill("http://node/q", Queue{Batch: 2})("k", []byte("abcd")); !strings.Contains(fmt.Sprint(err), "item 1 has status 503") {
		t.Errorf("got %v", err)
	}
}

func TestDrainCompletesShortBatch(t *testing.T) {
	const delivery, ack, settled = "\x01\x04\x01\x07\x01\x01\x00\x00\x01Lx", "\x01\x02\x01\x02\x01L", "\x01\x03\x01\x03\xcc\x01\x00"
	s := expecting(t,
		exchange{"/q/recv-batch?waitSeconds=5&max=2", "", delivery}, exchange{"/settle-batch", ack, settled},
		exchange{"/q/recv-batch?waitSeconds=5&max=1", "", delivery}, exchange{"/settle-batch", ack, settled})
	if err := s.drain("http://node/q", "http://node", Queue{Batch: 2})("", nil); err != nil {
		t.Error(err)
	}
}
