package httpapi

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestProbesDoNotFloodTheLog connects to a TLS port as health checks and misconfigured clients do.
func TestProbesDoNotFloodTheLog(t *testing.T) {
	var log syncBuffer
	s := newTestServer(t, &fakeBroker{}, withLog(&log))
	closed := make(chan struct{})
	server := httptest.NewUnstartedServer(s)
	server.Config.ErrorLog, server.EnableHTTP2 = s.HTTPServer().ErrorLog, true
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.StartTLS()
	defer server.Close()
	probe := func(act func(*net.TCPConn)) {
		for range 5 {
			conn, err := net.Dial("tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			act(conn.(*net.TCPConn))
			conn.Close()
			<-closed
		}
	}
	probe(func(*net.TCPConn) {})
	probe(func(c *net.TCPConn) { c.SetLinger(0) })
	probe(func(c *net.TCPConn) {
		tls.Client(c, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}).Handshake()
		c.SetLinger(0)
	})
	if text := log.String(); text != "" {
		t.Fatalf("health checks were logged:\n%s", text)
	}
	probe(func(c *net.TCPConn) {
		io.WriteString(c, "GET /healthz HTTP/1.1\r\n\r\n")
		io.Copy(io.Discard, c)
	})
	probe(func(c *net.TCPConn) { tls.Client(c, &tls.Config{ServerName: "untrusted"}).Handshake() })
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "TLS handshake error") {
		t.Errorf("want one line about the failed handshakes:\n%s", text)
	}
}

// TestRejectedRequestsDoNotFloodTheAuditLog checks that the audit log omits excess repeats of a rejected
// request, but still records all other requests.
func TestRejectedRequestsDoNotFloodTheAuditLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log syncBuffer
		keys, err := ParseKeys(strings.NewReader("test-key name=ops\nshop scopes=send name=shop\nweb scopes=send name=web"))
		if err != nil {
			t.Fatal(err)
		}
		s := newTestServer(t, newLocalBroker(), withLog(&log), func(c *Config) { c.AnyKey, c.Keys, c.AccessLog = false, keys, false })
		const repeats = 2 * maxRejectedAudits
		for range repeats {
			wantStatus(t, do(s, "PUT", testQueue, "", "Authorization", "Bearer shop"), 403)
			newQueue(t, s, "")
			wantStatus(t, do(s, "DELETE", testQueue+"?mode=force", ""), 202)
		}
		wantStatus(t, do(s, "PUT", testQueue, "", "Authorization", "Bearer web"), 403)
		time.Sleep(logWindow) // This is virtual time.
		wantStatus(t, do(s, "PUT", testQueue, "", "Authorization", "Bearer shop"), 403)
		for part, want := range map[string]int{`"key":"shop"`: maxRejectedAudits + 1, `"repeatsOmitted":true`: 1, `"key":"web"`: 1, `"key":"ops"`: 2 * repeats} {
			if got := strings.Count(log.String(), part); got != want {
				t.Errorf("%d lines have %s, want %d", got, part, want)
			}
		}
	})
}

func TestFindingWhatExistsIsNotAudited(t *testing.T) {
	var log syncBuffer
	r := newSQSRig(t, withKeys(t), withLog(&log))
	lines := func() int { return strings.Count(log.String(), `"msg":"audit"`) }
	before := lines()
	for range 3 {
		r.ok("CreateQueue", `"QueueName":"new"`)
		r.wantSNS("", "CreateTopic&Name=t")
		r.wantSNS("", "Subscribe"+toTopic+sqsEndpoint+"q")
	}
	r.sns("CreateTopic&Name=forbidden", "X-Amz-Security-Token", "recv-key")
	if got := lines() - before; got != 4 {
		t.Errorf("%d audit lines for three changes and a rejection:\n%s", got, &log)
	}
}
