//go:build !windows

package httpapi

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// longPolls has one request of each kind that waits. The queue of the receives is empty, and ID stands for the id of a waiting job.
var longPolls = map[string]struct{ target, headers, body string }{
	"receive":       {target: testQueue + "/recv?waitSeconds=60"},
	"batch":         {target: testQueue + "/recv-batch?max=2&waitSeconds=60"},
	"send and wait": {target: spoolURL + "/queues/jobs/send-and-wait?waitSeconds=60", body: "x"},
	"wait":          {target: spoolURL + "/wait?waitSeconds=60", body: `{"items":[{"id":"ID"}]}`},
	"SQS": {target: "/", body: `{"QueueUrl":"http://x/000000000000/orders","WaitTimeSeconds":20}`,
		headers: "Content-Type: application/x-amz-json-1.0\r\nX-Amz-Target: AmazonSQS.ReceiveMessage\r\nX-Amz-Security-Token: k\r\n"},
}

// waitingPoll is a long poll that has begun to wait, on an HTTP/1 connection.
type waitingPoll struct {
	net.Conn
	s *Server
	b *localBroker

	earliestTimeout time.Time // no kind of long poll ends by itself before this time
}

func beginPoll(t *testing.T, kind string, encrypted bool) *waitingPoll {
	p, poll := &waitingPoll{b: newLocalBroker(), earliestTimeout: time.Now().Add(20 * time.Second)}, longPolls[kind]
	p.s = newTestServer(t, p.b, func(c *Config) { c.SQS = &SQSConfig{} })
	newQueue(t, p.s, "")
	wantStatus(t, do(p.s, "PUT", spoolURL+"/queues/jobs", keepsResults), 201)
	id := do(p.s, "POST", spoolURL+"/queues/jobs/send", "x").Header().Get(headerMessageID)
	key := "Authorization: Bearer k\r\n"
	choosePort := func(*http.Server) {}
	if kind == "SQS" {
		key = ""
		choosePort = func(server *http.Server) { server.Handler = p.s.Counted(p.s.SQSHandler()) }
	}
	if encrypted {
		url, client := listenTLS(t, p.s, choosePort)
		config := client.Transport.(*http.Transport).TLSClientConfig.Clone()
		config.ServerName, config.NextProtos = "example.com", nil
		p.Conn = tls.Client(dial(t, strings.TrimPrefix(url, "https://")).TCPConn, config)
	} else {
		addr, _ := listen(t, p.s, choosePort)
		p.Conn = dial(t, addr).TCPConn
	}
	body := strings.Replace(poll.body, "ID", id, 1)
	p.write(t, fmt.Sprintf("POST %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %d\r\n\r\n%s", poll.target, key+poll.headers, len(body), body))
	await.Until(t, "the poll waits", func() bool { return len(p.b.waiting) > 0 })
	return p
}

func (p *waitingPoll) write(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(p, text); err != nil {
		t.Fatal(err)
	}
}

func (p *waitingPoll) awaitEnd(t *testing.T) {
	t.Helper()
	await.Until(t, "the poll has ended", func() bool { return testutil.ToFloat64(p.s.metrics.inFlight) == 0 })
}

// withAndWithoutTLS starts all its subtests at once, because they mostly wait.
func withAndWithoutTLS(t *testing.T, kinds []string, test func(t *testing.T, p *waitingPoll)) {
	t.Parallel()
	var subtests sync.WaitGroup
	for _, kind := range kinds {
		for _, encrypted := range []bool{false, true} {
			subtests.Go(func() {
				t.Run(fmt.Sprint(kind, ", TLS ", encrypted), func(t *testing.T) { test(t, beginPoll(t, kind, encrypted)) })
			})
		}
	}
	subtests.Wait()
}

func TestALongPollEndsWhenItsClientLeavesAfterStrayBytes(t *testing.T) {
	withAndWithoutTLS(t, slices.Collect(maps.Keys(longPolls)), func(t *testing.T, p *waitingPoll) {
		p.write(t, "\r\n")
		p.Close()
		p.awaitEnd(t)
		if !time.Now().Before(p.earliestTimeout) {
			t.Error("the poll has waited until its time was over")
		}
	})
}

func TestNoMessageStaysLeasedToAClientThatLeftAfterStrayBytes(t *testing.T) {
	withAndWithoutTLS(t, []string{"receive", "batch", "SQS"}, func(t *testing.T, p *waitingPoll) {
		p.write(t, strings.Repeat("\r\n", 10_000))
		p.Close()
		sendOne(t, p.s)
		p.awaitEnd(t)
		if r := p.b.apply(fsm.Command{Op: fsm.OpReceive, Spool: "default", Queue: "orders"}); r.Code != fsm.CodeOK {
			t.Errorf("the next receive gets %+v", r)
		}
	})
}

func TestARequestBehindALongPollIsServedAfterIt(t *testing.T) {
	withAndWithoutTLS(t, []string{"receive"}, func(t *testing.T, p *waitingPoll) {
		p.write(t, head("Content-Length: 1")+"x")
		sendOne(t, p.s)
		responses := &rawConn{t: t, in: bufio.NewReader(p)}
		if w, body := responses.read(); w.StatusCode != 200 || body != "work" {
			t.Errorf("the poll gets %d %q", w.StatusCode, body)
		}
		if w, body := responses.read(); w.StatusCode != 201 {
			t.Errorf("the send gets %d %q", w.StatusCode, body)
		}
	})
}
