// Package testsite has a server whose connections can freeze, for the tests of HTTP transports. It needs the virtual
// clock of package synctest.
package testsite

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Site is a server behind one address, on a network in memory. Its handler takes as long as the parameter
// "work" says, and echoes the body.
type Site struct {
	Context context.Context // the parent of each request's context

	t        *testing.T
	client   http.Client
	Rate     int // of each connection, in bytes per second; 0 is unlimited
	accepted chan net.Conn
	closed   chan struct{}
	closing  sync.Once

	Packets atomic.Int64
	Dialed  atomic.Int64
	Frozen  atomic.Int64 // The connections up to this number carry nothing.
}

// New starts a site, whose client uses the result of wrap.
func New[T http.RoundTripper](t *testing.T, http2 bool, wrap func(*http.Transport) T) *Site {
	s := &Site{Context: context.Background(), t: t, accepted: make(chan net.Conn), closed: make(chan struct{})}
	server := &httptest.Server{Listener: s, EnableHTTP2: http2, Config: &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0)}}
	server.StartTLS()
	roots := server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	s.client.Transport = wrap(&http.Transport{DialContext: s.dial, TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: http2, MaxIdleConnsPerHost: 100})
	t.Cleanup(func() {
		server.Config.Close()
		time.Sleep(time.Hour) // The clock is virtual, and all handlers end by then.
	})
	return s
}

// ServeHTTP implements [http.Handler].
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	work, _ := time.ParseDuration(r.URL.Query().Get("work"))
	time.Sleep(work)
	w.Write(body)
}

// Addr implements [net.Listener].
func (s *Site) Addr() net.Addr { return &net.TCPAddr{} }

// Close implements [net.Listener].
func (s *Site) Close() error {
	s.closing.Do(func() { close(s.closed) })
	return nil
}

// Accept implements [net.Listener].
func (s *Site) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *Site) dial(context.Context, string, string) (net.Conn, error) {
	client, front := net.Pipe()
	back, server := net.Pipe()
	number := s.Dialed.Add(1)
	go s.carry(number, front, back)
	go s.carry(number, back, front)
	s.accepted <- server
	return client, nil
}

// carry forwards one direction of a connection through a large buffer.
func (s *Site) carry(number int64, from, to net.Conn) {
	defer to.Close()
	buffer := make(chan []byte, 4096)
	go func() {
		defer close(buffer)
		for {
			packet := make([]byte, 1024)
			n, err := from.Read(packet)
			if err != nil {
				return
			}
			buffer <- packet[:n]
		}
	}()
	for packet := range buffer {
		for number <= s.Frozen.Load() {
			select {
			case <-s.closed:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
		if s.Rate > 0 {
			time.Sleep(time.Duration(len(packet)) * time.Second / time.Duration(s.Rate))
		}
		s.Packets.Add(1)
		to.Write(packet)
	}
}

// Post makes a request of size bytes.
func (s *Site) Post(size int, work, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(s.Context, timeout)
	defer cancel()
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "https://example.com/?work="+work.String(), bytes.NewReader(make([]byte, size)))
	response, err := s.client.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// MustPost is like [Site.Post], and fails the test after an error.
func (s *Site) MustPost(size int, work time.Duration) {
	s.t.Helper()
	if err := s.Post(size, work, time.Hour); err != nil {
		s.t.Errorf("a request of %d bytes with %v of work failed: %v", size, work, err)
	}
}
