package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func withMemory(limit int64) func(*Config) {
	return func(c *Config) { c.Memory = budget.New(limit, func() int64 { return 0 }) }
}

// stall starts a request that declares a body of 7 MiB. It sends the given number of bytes, and then
// nothing more until the test ends.
func stall(t *testing.T, h http.Handler, r *http.Request, sent int) <-chan int {
	body, status := upload(h, r, 7<<20)
	go body.Write(make([]byte, sent))
	t.Cleanup(func() { body.CloseWithError(io.ErrUnexpectedEOF) })
	synctest.Wait()
	return status
}

func TestStalledKeysGiveWay(t *testing.T) {
	const share = 1 << 20
	for name, test := range map[string]struct {
		stalled []int // for each API key, how many bytes its upload sends before it stalls; the first value is the largest
		payload int
	}{
		"a full pool":            {[]int{share, 400_000}, 400_000},
		"an oversized body":      {[]int{600_000}, share},
		"many keys, all smaller": {[]int{400_000, 300_000, 300_000, 300_000}, 400_000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTestServer(t, newLocalBroker(), withMemory(share*bodiesDivisor))
				newQueue(t, s, "")
				var statuses []<-chan int
				for i, sent := range test.stalled {
					statuses = append(statuses, stall(t, s, newRequest("POST", testQueue+"/send-batch", "", header{"Authorization", fmt.Sprint("Bearer k", i)}), sent))
				}
				wantStatus(t, do(s, "POST", testQueue+"/send", strings.Repeat("x", test.payload)), 201)
				synctest.Wait()
				if len(statuses[0]) == 0 || <-statuses[0] != http.StatusRequestTimeout {
					t.Error("the largest upload did not get 408")
				}
				for _, status := range statuses[1:] {
					if len(status) > 0 {
						t.Errorf("an upload got %d although there was enough memory", <-status)
					}
				}
			})
		})
	}
}

// webhooks is a set of channels that accept every body without an API key.
type webhooks struct{ fakeChannels }

func (webhooks) Deliver(_ context.Context, _ string, d *channel.Delivery) ([]byte, error) {
	return nil, d.Read(maxBatchBytes)
}

// A client without the right secret starts an upload in the name of an API key or a channel, and then
// stalls. Clients at other addresses must not be delayed. Clients at the same address, for example behind
// one proxy, must wait but still succeed.
func TestUnverifiedBodiesHaveTheirOwnShare(t *testing.T) {
	const share = 1 << 20
	members := toQueue + `,"MessageBody":"` + strings.Repeat("x", 200_000) + `"`
	for _, api := range []string{"SQS", "webhook"} {
		t.Run(api, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newSQSRig(t, withKeys(t), withMasters(new(SQSKeys)), withMemory(share*bodiesDivisor), func(c *Config) { c.Channels = webhooks{} })
				pair := r.credentials("send-key")
				from := func(address, secret string) (h http.Handler, request *http.Request) {
					h, request = r.Server, httptest.NewRequest("POST", testDelivery, strings.NewReader(members))
					if api == "SQS" {
						h, request = r.SQSHandler(), sqsRequest("SendMessage", members, "X-Amz-Security-Token", "")
						parts.NewSigner(pair.AccessKeyID, secret, time.Now()).Sign(request, "{"+members+"}")
					}
					request.RemoteAddr = address
					return h, request
				}
				h, forged := from("[2001:db8::1]:1", "wrong")
				stall(t, h, forged, 2*share)
				for _, test := range []struct {
					address string
					waits   bool
				}{{"192.0.2.1:1", false}, {"[2001:db8:1::1]:1", false}, {"[2001:db8::2]:2", true}} {
					h, request := from(test.address, pair.SecretAccessKey)
					w, begun := httptest.NewRecorder(), time.Now() // This is virtual time.
					h.ServeHTTP(w, request)
					if waited := time.Since(begun) > 0; w.Code != 200 || waited != test.waits {
						t.Errorf("%s: status %d, waited %t", test.address, w.Code, waited)
					}
				}
			})
		})
	}
}

// blockedWriter is the connection of a client that reads a response only when the test lets it.
type blockedWriter struct {
	http.ResponseWriter
	writing, read chan struct{}
}

func (w blockedWriter) Write(p []byte) (int, error) {
	w.writing <- struct{}{}
	<-w.read
	return w.ResponseWriter.Write(p)
}

// The payloads are full of "&", and XML escaping makes each response larger than the whole memory pool for
// responses. The server may therefore hold only one response in memory at a time.
func TestEscapedResponsesWaitForMemory(t *testing.T) {
	const size, receives = 10_000, 4
	synctest.Test(t, func(t *testing.T) {
		r := newSQSRig(t, withMemory(receives*size*responsesDivisor), func(c *Config) { c.MaxPayloadBytes = size })
		for range receives {
			r.ok("SendMessage", toQueue+`,"MessageBody":"`+strings.Repeat("&", size-500)+`"`)
		}
		granted, writing, read, statuses := make(chan struct{}), make(chan struct{}, 2*receives), make(chan struct{}), make(chan int, receives)
		r.broker.intercept = func(*fsm.Command) *fsm.Outcome { <-granted; return nil }
		for range receives {
			go func() {
				request := httptest.NewRequest("GET", "/?Action=ReceiveMessage&QueueUrl=q", nil)
				request.Header.Set("X-Amz-Security-Token", "all-key")
				w := httptest.NewRecorder()
				r.SQSHandler().ServeHTTP(blockedWriter{w, writing, read}, request)
				statuses <- w.Code
			}()
		}
		synctest.Wait()
		close(granted)
		for served := 1; served <= 2; served++ {
			if synctest.Wait(); len(writing) != served {
				t.Errorf("%d responses were built, want %d", len(writing), served)
			}
			if served == 1 {
				read <- struct{}{}
			}
		}
		time.Sleep(admissionTimeout) // This is virtual time.
		synctest.Wait()
		close(read)
		count := make(map[int]int)
		for range receives {
			count[<-statuses]++
		}
		if count[200] != 2 || count[503] != 2 {
			t.Errorf("the statuses are %v", count)
		}
		for range count[503] {
			if len(r.ok("ReceiveMessage", toQueue).Messages) != 1 {
				t.Error("the message of a rejected receive was not released")
			}
		}
	})
}

// Over HTTP/2, a client can stall one request body or response while its connection stays healthy. Such a
// stream must still give up its memory to other requests.
func TestStalledStreamsGiveWay(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	s := newTestServer(t, newLocalBroker(), withMemory(size/2*responsesDivisor))
	newQueue(t, s, "")
	url, client := listenTLS(t, s)
	client.Transport.(*http.Transport).HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 1 << 10}
	payload := strings.Repeat("x", size)
	post := func(path string, body io.Reader) (*http.Response, error) {
		r, _ := http.NewRequestWithContext(t.Context(), "POST", url+testQueue+path, body)
		r.Header.Set("Authorization", "Bearer stalling")
		return client.Do(r)
	}
	send := func() { wantStatus(t, do(s, "POST", testQueue+"/send", payload), 201) }
	send()
	send()
	unread, err := post("/recv", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Body.Close()

	body, more := io.Pipe()
	defer more.Close()
	go io.WriteString(more, payload[:size/2])
	stalled := make(chan int, 1)
	go func() {
		defer close(stalled)
		if w, err := post("/send", body); err == nil {
			stalled <- w.StatusCode
		}
	}()
	await.Until(t, "the stalled upload is in the way of another", func() bool { send(); return len(stalled) > 0 })
	if status := <-stalled; status != http.StatusRequestTimeout {
		t.Errorf("the stalled upload got %d", status)
	}

	wantStatus(t, do(s, "POST", testQueue+"/recv", ""), 200)
	if _, err := io.Copy(io.Discard, unread.Body); err == nil || !strings.Contains(err.Error(), "stream error") {
		t.Errorf("the unread response ended with %v, but only its stream should have been reset", err)
	}
}

// blockedStream is an HTTP/2 response on which a deadline has no effect.
type blockedStream struct{ http.ResponseWriter }

// If the server cannot reset a stalled stream, it closes the whole connection.
func TestBlockedConnectionIsClosed(t *testing.T) {
	t.Parallel()
	url, client := listenTLS(t, newTestServer(t, &fakeBroker{}), func(s *http.Server) {
		s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			(&responseReader{w: blockedStream{w}, r: r}).Interrupt()
			<-r.Context().Done()
		})
	})
	if w, err := client.Get(url); err == nil {
		w.Body.Close()
		t.Errorf("the request got %d", w.StatusCode)
	}
}

// If JSON escaping makes a batch response much larger than its messages, the response waits for memory. If
// the wait fails, the server releases the messages. If the request has a receive key, the server instead
// keeps the leases for a retry with the same key.
func TestEscapedBatchesWaitForMemory(t *testing.T) {
	const size = 10_000
	for query, want := range map[string]int{"": 503, "&receiveKey=0123456789abcdef": 500} {
		synctest.Test(t, func(t *testing.T) {
			s := newTestServer(t, newLocalBroker(), withMemory(8*size*responsesDivisor), func(c *Config) { c.MaxPayloadBytes = size })
			newQueue(t, s, "")
			for range 2 {
				wantStatus(t, do(s, "POST", testQueue+"/send", strings.Repeat("\x00", size)), 201)
			}
			const path = testQueue + "/recv-batch?max=1&waitSeconds=0"
			writing, read := make(chan struct{}), make(chan struct{})
			go s.ServeHTTP(blockedWriter{httptest.NewRecorder(), writing, read}, newRequest("POST", path, "", nil))
			<-writing
			if w := do(s, "POST", path+query, ""); w.Code != want {
				t.Errorf("status %d, want %d", w.Code, want)
			}
			close(read)
			wantStatus(t, do(s, "POST", path+query, ""), 200)
		})
	}
}

// One API key uses all of the node's connections for long polls. A second key takes over connections until
// both keys have the same number.
func TestKeysShareTheConnections(t *testing.T) {
	p := newPollServer(t, func(c *Config) { c.MaxConnections = 4 })
	var polls []*rawConn
	for range 4 {
		c := dial(t, p.addr)
		c.write(receiveRequest + "\r\n")
		<-p.broker.waiting
		polls = append(polls, c)
	}
	for i, want := range []int{200, 200, 503} {
		c := dial(t, p.addr)
		c.write("GET /v1/key HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer other\r\n\r\n")
		if w, body := c.read(); w.StatusCode != want {
			t.Fatalf("connection %d: %d %s", i, w.StatusCode, body)
		}
	}
	polls[0].wantClosed()
	polls[1].wantClosed()
	await.Until(t, "the closed polls have ended", func() bool { return testutil.ToFloat64(p.metrics.inFlight) == 2 })
	p.send(t, "a")
	p.send(t, "b")
	for _, c := range polls[2:] {
		if w, _ := c.read(); w.StatusCode != 200 {
			t.Errorf("a remaining poll got %d", w.StatusCode)
		}
	}
}

// The server must not treat the connection of a long, active request, such as a backup, as the least
// recently used one and close it.
func TestActiveRequestKeepsItsConnection(t *testing.T) {
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.MaxConnections = 2 })
	step := make(chan struct{})
	addr, _ := listen(t, s, func(h *http.Server) {
		h.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/long" {
				c := &request{s: s, r: r, op: &operation{}, start: time.Now(), key: anyKey}
				c.digest = apikey.DigestOf("k")
				s.clients.Claim(r, ownerOf(c.digest))
				for range 2 {
					_ = c.authorizeAgain()
					step <- struct{}{}
					<-step
				}
			}
			s.ServeHTTP(w, r)
		})
	})
	get := func(path, key string) *rawConn {
		c := dial(t, addr)
		c.write("GET " + path + " HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + key + "\r\n\r\n")
		return c
	}
	long := get("/long", "k")
	<-step
	idle := get("/v1/key", "k")
	idle.read()
	step <- struct{}{}
	<-step
	get("/v1/key", "other").read()
	step <- struct{}{}
	long.read()
	idle.wantClosed()
}

// The server protects the connection of a webhook with a verified signature, as it does for a request with
// an API key. It does not close that connection to admit newer ones.
func TestVerifiedWebhookKeepsItsConnection(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_HOOK", "It's a Secret to Everybody")
	c := newChannelServer(t, func(c *Config) { c.MaxConnections = 1 })
	wantStatus(t, do(c, "PUT", testChannel, `{"steps": [{"http": {"url": "`+c.steps+`"}}], "signature": {"form": "github", "secrets": ["${SPOOLRAFT_SECRET_HOOK}"]}}`), 200)
	running, finish := make(chan struct{}), make(chan struct{})
	c.during = func() { close(running); <-finish }
	addr, _ := listen(t, c.Server)
	deliver := func() *rawConn {
		conn := dial(t, addr)
		conn.write("POST " + testDelivery + " HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n" +
			"X-Hub-Signature-256: sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17\r\n\r\nHello, World!")
		return conn
	}
	first := deliver()
	<-running
	for range conns.SpareConnections {
		dial(t, addr)
	}
	if w, body := deliver().read(); w.StatusCode != 503 {
		t.Errorf("a webhook beyond the limit got %d %s", w.StatusCode, body)
	}
	close(finish)
	if w, body := first.read(); w.StatusCode != 200 {
		t.Errorf("the running webhook got %d %s", w.StatusCode, body)
	}
}
