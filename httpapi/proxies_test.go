package httpapi

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func TestOnlyTrustedProxiesNameTheClient(t *testing.T) {
	proxies, err := ParseProxies([]string{"10.0.0.7", " 10.0.1.0/24", "fd00::/8"})
	if err != nil {
		t.Fatal(err)
	}
	const proxy = "10.0.0.7:1"
	for _, c := range []struct{ remote, forwarded, want string }{
		{proxy, "192.0.2.9", "192.0.2.9"},
		{"10.0.0.8:1", "192.0.2.9", ""},
		{"[::ffff:10.0.0.7]:1", "192.0.2.9:55", "192.0.2.9"},
		{"[fd00::1]:1", "[2001:db8::1]:55", "2001:db8::1"},
		{proxy, "192.0.2.66, 192.0.2.9, 10.0.1.3", "192.0.2.9"},
		{proxy, "192.0.2.66\n192.0.2.9", "192.0.2.9"},
		{proxy, "10.0.1.3", "10.0.1.3"},
		{proxy, "192.0.2.66, unknown", ""},
		{proxy, "fe80::1%<b>", "fe80::1"},
		{proxy, "", ""},
	} {
		var log syncBuffer
		s := newTestServer(t, newLocalBroker(), withLog(&log), func(c *Config) { c.TrustedProxies = proxies })
		r := newRequest("PUT", testQueue, "{}", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = c.remote, strings.Split(c.forwarded, "\n")
		wantStatus(t, serve(s, r), 201)
		if got := regexp.MustCompile(`"remote":"(.*?)"(?:,"client":"(.*?)")?`).FindStringSubmatch(log.String()); got[1] != c.remote || got[2] != c.want {
			t.Errorf("%+v: the audit line has %s", c, got[0])
		}
		if shared := (&request{s: s, r: r}).unverified(0) == conns.AddressOwner(c.remote); shared != (c.want == "") {
			t.Errorf("%+v: an unverified body is charged to the proxy: %v", c, shared)
		}
	}
	for _, text := range []string{"", "proxy.internal", "10.0.0.7:80", "10.0.0.0/33", "::ffff:10.0.0.0/104"} {
		if _, err := ParseProxies([]string{text}); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func wantServed(t *testing.T, c *rawConn, key string) {
	t.Helper()
	c.write("GET /v1/key HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + key + "\r\n\r\n")
	if w, body := c.read(); w.StatusCode != http.StatusOK {
		t.Fatalf("%s got %d %s", key, w.StatusCode, body)
	}
}

// A proxy reuses each connection of a small key for a long poll of another.
func TestAReusedConnectionChangesItsOwner(t *testing.T) {
	p := newPollServer(t, func(c *Config) { c.MaxConnections = 4 })
	for range 12 {
		c := dial(t, p.addr)
		wantServed(t, c, "small")
		c.write(receiveRequest + "\r\n")
		<-p.broker.waiting
	}
	await.Until(t, "the displaced polls have ended", func() bool { return p.clients.Connected() == 4 })
}

func TestANewConnectionOutlastsACrowdFromItsAddress(t *testing.T) {
	const spare = 4 * conns.SpareConnections
	s := newTestServer(t, &fakeBroker{}, func(c *Config) { c.MaxConnections, c.SpareConnections = 1, spare })
	addr, _ := listen(t, s)
	slow := dial(t, addr)
	for range spare {
		dial(t, addr)
	}
	await.Until(t, "the crowd is connected", func() bool { return s.clients.Connected() == 1+spare })
	wantServed(t, slow, "small")
}
