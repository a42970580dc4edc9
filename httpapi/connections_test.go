package httpapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// listenTLS serves s with the certificate of package httptest, and returns a client that trusts
// it.
func listenTLS(t *testing.T, s *Server, change ...func(*http.Server)) (url string, client *http.Client) {
	t.Helper()
	certified := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(certified.Close)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := s.TLSServer(&tls.Config{Certificates: certified.TLS.Certificates})
	for _, f := range change {
		f(server)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.ServeTLS(s.Listener(l, server), "", "") }()
	t.Cleanup(func() {
		if err := server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != http.ErrServerClosed {
			t.Error(err)
		}
	})
	roots := x509.NewCertPool()
	roots.AddCert(certified.Certificate())
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return "https://" + l.Addr().String(), &http.Client{Transport: transport}
}

// TestHTTP2 checks headers, bodies and long polls over HTTP/2, which transmits them
// differently.
func TestHTTP2(t *testing.T) {
	b := newLocalBroker()
	s := newTestServer(t, b)
	url, client := listenTLS(t, s)
	request := func(method, path string, body io.Reader, h ...string) (int, string, http.Header) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, url+path, body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer k")
		for i := 0; i < len(h); i += 2 {
			r.Header.Set(h[i], h[i+1])
		}
		w, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer w.Body.Close()
		text, err := io.ReadAll(w.Body)
		if err != nil || w.ProtoMajor != 2 {
			t.Fatalf("HTTP/%d, %v", w.ProtoMajor, err)
		}
		return w.StatusCode, string(text), w.Header
	}
	if status, text, _ := request("PUT", testQueue, strings.NewReader(`{"dedupWindowSeconds":60}`)); status != 201 {
		t.Fatalf("create: %d %s", status, text)
	}
	if status, text, _ := request("POST", testQueue+"/send", io.MultiReader(strings.NewReader("x"))); status != 201 {
		t.Errorf("without a length: %d %s", status, text)
	}
	if status, text, _ := request("POST", testQueue+"/recv", nil); status != 200 || text != "x" {
		t.Errorf("receive: %d %s", status, text)
	}
	if status, _, _ := request("POST", testQueue+"/send", nil, "Spooler-Oddity", "1"); status != 400 {
		t.Errorf("unknown header: %d", status)
	}
	large := strings.Repeat("x", defaultMaxPayloadBytes)
	for _, body := range []io.Reader{strings.NewReader(large + "x"), io.MultiReader(strings.NewReader(large + "x"))} {
		if status, _, _ := request("POST", testQueue+"/send", body); status != 413 {
			t.Errorf("too large: %d", status)
		}
	}
	for _, want := range []int{201, 200} {
		if status, text, h := request("POST", testQueue+"/send", strings.NewReader(large), headerDedupString, "k"); status != want || h.Get(headerMessageID) != "1-2" {
			t.Errorf("send: %d %s, want %d", status, text, want)
		}
	}
	if status, text, h := request("POST", testQueue+"/recv", nil); status != 200 || text != large || h.Get(headerLease) == "" {
		t.Errorf("receive: %d, %d bytes", status, len(text))
	}

	// A client that disconnects during a long poll leaves no message leased.
	ctx, cancel := context.WithCancel(t.Context())
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		r, _ := http.NewRequestWithContext(ctx, "POST", url+testQueue+"/recv?waitSeconds=60", nil)
		r.Header.Set("Authorization", "Bearer k")
		if w, err := client.Do(r); err == nil {
			w.Body.Close()
			t.Errorf("answered %d", w.StatusCode)
		}
	}()
	<-b.waiting
	cancel()
	<-gone
}

// TestProtocolsOverTLS checks that each protocol is negotiated if the client offers only that
// one.
func TestProtocolsOverTLS(t *testing.T) {
	url, client := listenTLS(t, newTestServer(t, &fakeBroker{}))
	for _, protocol := range []string{"h2", "http/1.1", "http/1.0"} {
		config := client.Transport.(*http.Transport).TLSClientConfig.Clone()
		config.NextProtos = []string{protocol}
		conn, err := tls.Dial("tcp", strings.TrimPrefix(url, "https://"), config)
		if err != nil {
			t.Errorf("%s: %v", protocol, err)
			continue
		}
		if got := conn.ConnectionState().NegotiatedProtocol; got != protocol {
			t.Errorf("%s became %s", protocol, got)
		}
		conn.Close()
	}
}

// TestBrokenUploads checks that a broken HTTP/2 upload leaves the connection open for other
// requests.
func TestBrokenUploads(t *testing.T) {
	var opened atomic.Int64
	s := newTestServer(t, &fakeBroker{})
	url, client := listenTLS(t, s, func(s *http.Server) {
		s.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				opened.Add(1)
			}
		}
	})
	for i := range 3 {
		ctx, cancel := context.WithCancel(t.Context())
		body, more := io.Pipe()
		r, err := http.NewRequestWithContext(ctx, "POST", url+testQueue+"/send", body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer k")
		r.ContentLength = 1000
		go func() {
			_, _ = io.WriteString(more, "the start")
			cancel()
		}()
		if w, err := client.Do(r); err == nil {
			t.Fatal(w.Status)
		}
		refused := s.metrics.requests.WithLabelValues("send", "bad_request")
		await.Until(t, "the call has ended", func() bool { return testutil.ToFloat64(refused) == float64(i+1) })
	}
	if n := opened.Load(); n != 1 {
		t.Errorf("%d connections for 3 calls", n)
	}
}

// TestRejectedUploads checks that a rejected HTTP/2 body is read to its end. Some clients
// report an error if the response ends earlier.
func TestRejectedUploads(t *testing.T) {
	url, client := listenTLS(t, newTestServer(t, &fakeBroker{}))
	large := strings.NewReader(strings.Repeat("x", 4<<20)) // more than can be in transit at once
	sent := make(chan struct{})
	r, err := http.NewRequestWithContext(t.Context(), "POST", url+testQueue+"/send", struct {
		io.Reader
		io.Closer
	}{large, closer(func() { close(sent) })})
	if err != nil {
		t.Fatal(err)
	}
	w, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(w.Body); err != nil || w.StatusCode != 401 {
		t.Errorf("%d, %v", w.StatusCode, err)
	}
	w.Body.Close()
	if <-sent; large.Len() > 0 {
		t.Errorf("%d bytes were not taken", large.Len())
	}
}

// closer is an io.Closer that calls a function.
type closer func()

func (c closer) Close() error { c(); return nil }

// TestTooManyConnections checks that a request with an API key is rejected once the connection limit is
// reached. It also opens connections that send nothing. These idle connections must not block a health
// check. Nor may they keep a new client from being served after an earlier client has disconnected.
func TestTooManyConnections(t *testing.T) {
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.MaxConnections = 2 })
	addr, _ := listen(t, s)
	const probe = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"
	knock := func(request string) (c *rawConn, status int) {
		c = dial(t, addr)
		_, _ = io.WriteString(c.TCPConn, request)
		w, err := http.ReadResponse(c.in, nil)
		if err != nil {
			return c, 0
		}
		_, _ = io.Copy(io.Discard, w.Body)
		return c, w.StatusCode
	}
	first, one := knock(head())
	if _, two := knock(head()); one != 201 || two != 201 {
		t.Fatalf("answered %d and %d", one, two)
	}
	for request, want := range map[string]int{head(): 503, probe: 200} {
		c, status := knock(request)
		if status != want {
			t.Errorf("%.20s: %d, want %d", request, status, want)
		}
		c.wantClosed()
		c.Close()
	}
	await.Until(t, "the spare ones are gone", func() bool { return s.clients.Connected() == 2 })
	oldest := dial(t, addr)
	for range conns.SpareConnections - 1 {
		dial(t, addr)
	}
	await.Until(t, "the spare ones are taken", func() bool { return s.clients.Connected() == 2+conns.SpareConnections })
	if _, status := knock(probe); status != 200 {
		t.Errorf("a health check got %d", status)
	}
	oldest.wantClosed()
	first.write(head())
	if w, _ := first.read(); w.StatusCode != 201 {
		t.Errorf("an older connection with a key got %d", w.StatusCode)
	}
	first.Close()
	await.Until(t, "the place of a closed connection is given to another", func() bool {
		_, status := knock(head())
		return status == 201
	})
	if text := do(s, "GET", "/metrics", "").Body.String(); !strings.Contains(text, "\nspoolraft_http_connections ") {
		t.Error("the connections are not counted")
	}
}
