package httpapi

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
)

// TestResponseBeforeTheBody checks that an early error reaches a client that reads only after
// it has sent the whole body, even if the server has closed its side by then.
func TestResponseBeforeTheBody(t *testing.T) {
	const unknown = "Spooler-Oddity: 1"
	large := strings.Repeat("x", 1<<20)
	for name, test := range map[string]struct {
		head, body string
		status     int
	}{
		"closing":   {head(unknown, "Connection: close", "Content-Length: 2"), "12", 400},
		"HTTP/1.0":  {strings.Replace(head(unknown, "Content-Length: 2"), "HTTP/1.1", "HTTP/1.0", 1), "12", 400},
		"no key":    {strings.Replace(head("Content-Length: 1048576"), "Authorization", "X", 1), large, 401},
		"malformed": {head("Content-Length: 2", "Content-Length: 3"), "12", 400},
	} {
		for _, encrypted := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				closed := make(chan struct{})
				note := func(s *http.Server) {
					s.ConnState = func(conn net.Conn, state http.ConnState) {
						conns.ConnState(conn, state)
						if state == http.StateClosed {
							close(closed)
						}
					}
				}
				var conn net.Conn
				if s := newTestServer(t, &fakeBroker{}); encrypted {
					url, client := listenTLS(t, s, note)
					config := client.Transport.(*http.Transport).TLSClientConfig.Clone()
					config.ServerName, config.NextProtos = "example.com", nil
					conn = tls.Client(dial(t, strings.TrimPrefix(url, "https://")).TCPConn, config)
				} else {
					addr, _ := listen(t, s, note)
					conn = dial(t, addr).TCPConn
				}
				if _, err := io.WriteString(conn, test.head); err != nil {
					t.Fatal(err)
				}
				<-closed
				for _, part := range []string{test.body[:1], test.body[1:]} {
					if _, err := io.WriteString(conn, part); err != nil {
						t.Fatal(err)
					}
				}
				if answer, err := io.ReadAll(conn); err != nil || !strings.Contains(string(answer), " "+http.StatusText(test.status)) {
					t.Errorf("%q, %v", answer, err)
				}
			})
		}
	}
}
