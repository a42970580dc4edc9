package httpapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// withFullMemory leaves requests only their assured eighth of the limit.
func withFullMemory(limit int64) func(*Config) {
	return func(c *Config) { c.Memory = budget.New(limit, func() int64 { return limit }) }
}

func awaitNothingHeld(t *testing.T, s *Server) {
	t.Helper()
	await.Until(t, "only the connections are counted", func() bool { return s.memory.Clients() == s.clients.Bytes() })
}

func TestSurplusPollsEndAndTheirKeyIsStillServed(t *testing.T) {
	const polls, fit = 100, 50
	s := newTestServer(t, newLocalBroker(), withFullMemory(8*fit*(28<<10)), func(c *Config) { c.MaxPayloadBytes = 100 })
	newQueue(t, s, "")
	base, client := listenTLS(t, s)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	call := func(method, path string) (status int, retryAfter string) {
		r, _ := http.NewRequestWithContext(ctx, method, base+path, nil)
		r.Header.Set("Authorization", "Bearer k")
		w, err := client.Do(r)
		if err != nil {
			return 0, ""
		}
		defer w.Body.Close()
		_, _ = io.Copy(io.Discard, w.Body)
		return w.StatusCode, w.Header.Get("Retry-After")
	}
	call("GET", "/healthz")
	refused := make(chan bool, polls)
	for range polls {
		go func() {
			status, retryAfter := call("POST", testQueue+"/recv?waitSeconds=60")
			refused <- status == http.StatusServiceUnavailable && retryAfter != ""
		}()
	}
	for told := 0; told < 10; { // Others may be cut off, if their responses do not fit either.
		if <-refused {
			told++
		}
	}
	await.Until(t, "another request of the key succeeds", func() bool {
		status, _ := call("GET", testQueue)
		return status == http.StatusOK
	})
	cancel()
	awaitNothingHeld(t, s)
}

func TestUnfinishedHeadersGiveWay(t *testing.T) {
	s := newTestServer(t, &fakeBroker{}, withFullMemory(16<<20))
	addr, _ := listen(t, s)
	long := "GET /healthz HTTP/1.1\r\nHost: x\r\nCookie: " + strings.Repeat("c", 40_000)
	first := dial(t, addr)
	first.write(long)
	await.Until(t, "the headers are counted", func() bool { return s.memory.Clients() >= s.clients.Bytes()+int64(32*len(long)) })
	second := dial(t, addr)
	second.write(long)
	first.wantClosed()
	second.write("\r\n\r\n")
	if w, _ := second.read(); w.StatusCode != http.StatusOK {
		t.Errorf("the request that fits got %d", w.StatusCode)
	}
	awaitNothingHeld(t, s)
}

func TestSurplusBatchesWaitForTheMemoryOfTheirItems(t *testing.T) {
	const limit = 64 << 20
	s := newTestServer(t, newLocalBroker(), withFullMemory(limit))
	newQueue(t, s, "")
	others := budget.Reservation{Pool: s.items}
	others.Set(limit / itemsDivisor)
	more := budget.Reservation{Pool: s.items, Owner: 1}
	more.Set(limit / itemsDivisor)
	body := `{"items":[` + strings.Repeat(`{"payload":"x"},`, 999) + `{"payload":"x"}]}`
	responses := make(chan string, 1)
	go func() { responses <- do(s, "POST", testQueue+"/send-batch", body).Body.String() }()
	await.Until(t, "the batch holds its body", func() bool { return s.bodies.Held() > 0 })
	if len(responses) > 0 {
		t.Fatal("the batch did not wait")
	}
	others.Set(0)
	more.Set(0)
	if stored := strings.Count(<-responses, `"status":201`); stored != 1000 {
		t.Errorf("%d of 1000 items were stored", stored)
	}
	awaitNothingHeld(t, s)
}

func TestEveryPathGivesItsMemoryBack(t *testing.T) {
	p := newPollServer(t, withMemory(1<<30))
	c := dial(t, p.addr)
	items := `{"items":[` + strings.Repeat(`{"lease":"x","op":"ack"},`, 99) + `{}]}`
	c.write("POST " + spoolURL + "/settle-batch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\nContent-Length: 2489\r\n\r\n" + items)
	if w, body := c.read(); w.StatusCode != http.StatusOK {
		t.Fatalf("the batch of %d bytes got %d %s", len(items), w.StatusCode, body)
	}
	c.write(receiveRequest + "Cookie: " + strings.Repeat("c", 30_000) + "\r\n\r\n")
	<-p.broker.waiting
	if held := p.memory.Clients() - p.clients.Bytes(); held < 30_000 {
		t.Errorf("a poll with long headers counts as %d bytes", held)
	}
	p.send(t, "a")
	c.read()
	awaitNothingHeld(t, p.Server)
	c.Close()
	await.Until(t, "nothing is counted", func() bool { return p.memory.Clients() == 0 })
}

// TestUploadsThatWaitDoNotStallTheirConnection sends far more on one HTTP/2 connection than fits into its window and
// the memory for bodies. No send is stored until all have arrived.
func TestUploadsThatWaitDoNotStallTheirConnection(t *testing.T) {
	const uploads, size, share = 30, 200_000, 1 << 20
	var arriving sync.WaitGroup
	arriving.Add(uploads)
	b := &pausingBroker{localBroker: newLocalBroker(), pause: arriving.Wait}
	s := newTestServer(t, b, withMemory(share*bodiesDivisor))
	s.admissionTimeout = time.Minute
	newQueue(t, s, "")
	base, client := listenTLS(t, s)
	call := func(ctx context.Context, method, path, body string) int {
		r, _ := http.NewRequestWithContext(ctx, method, base+path, strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer k")
		w, err := client.Do(r)
		if err != nil {
			return 0
		}
		defer w.Body.Close()
		return w.StatusCode
	}
	call(t.Context(), "GET", "/healthz", "")
	var sending sync.WaitGroup
	for range uploads {
		sending.Go(func() {
			arrived := sync.OnceFunc(arriving.Done)
			defer arrived()
			trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { arrived() }}
			if status := call(httptrace.WithClientTrace(t.Context(), trace), "POST", testQueue+"/send", strings.Repeat("x", size)); status != http.StatusCreated {
				t.Errorf("an upload got %d", status)
			}
		})
	}
	sending.Wait()
}

// withholdingConn keeps back the last byte that is written while it withholds.
type withholdingConn struct {
	net.Conn
	withholds bool
	last      []byte
}

func (c *withholdingConn) Write(p []byte) (int, error) {
	if !c.withholds {
		return c.Conn.Write(p)
	}
	c.last = []byte{p[len(p)-1]}
	n, err := c.Conn.Write(p[:len(p)-1])
	return n + 1, err
}

// TestIncompleteRecordsAreNoHeaders lets each client send its headers and body in one TLS record, whose end is late.
func TestIncompleteRecordsAreNoHeaders(t *testing.T) {
	const clients, size = 20, 15_000
	s := newTestServer(t, &fakeBroker{}, withFullMemory(16<<20))
	base, client := listenTLS(t, s)
	config := client.Transport.(*http.Transport).TLSClientConfig.Clone()
	config.ServerName, config.NextProtos, config.DynamicRecordSizingDisabled = "example.com", nil, true
	var finish []func()
	for range clients {
		slow := &withholdingConn{Conn: dial(t, strings.TrimPrefix(base, "https://")).TCPConn}
		conn := tls.Client(slow, config)
		if err := conn.Handshake(); err != nil {
			t.Fatal(err)
		}
		slow.withholds = true
		if _, err := io.WriteString(conn, head(fmt.Sprint("Content-Length: ", size))+strings.Repeat("x", size)); err != nil {
			t.Fatal(err)
		}
		finish = append(finish, func() {
			_, _ = slow.Conn.Write(slow.last) // If this fails, so does the read.
			if line, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(line, " 201 ") {
				t.Errorf("a send got %q, %v", line, err)
			}
		})
	}
	for _, f := range finish {
		f()
	}
}
