package httpapi

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/budget"
	"github.com/spoolraft/spoolraft/test/await"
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
	p := newParkable(t, withMemory(1<<30))
	c := dial(t, p.addr)
	items := `{"items":[` + strings.Repeat(`{"lease":"x","op":"ack"},`, 99) + `{}]}`
	c.write("POST " + spoolURL + "/settle-batch HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer k\r\nContent-Length: 2489\r\n\r\n" + items)
	if w, body := c.read(); w.StatusCode != http.StatusOK {
		t.Fatalf("the batch of %d bytes got %d %s", len(items), w.StatusCode, body)
	}
	c.write(receiveRequest + "Cookie: " + strings.Repeat("c", 30_000) + "\r\n\r\n")
	<-p.parked
	if held := p.memory.Clients() - p.clients.Bytes(); held < 30_000 {
		t.Errorf("a parked poll with long headers counts as %d bytes", held)
	}
	p.send(t, "a")
	c.read()
	awaitNothingHeld(t, p.Server)
	c.Close()
	await.Until(t, "nothing is counted", func() bool { return p.memory.Clients() == 0 })
}
