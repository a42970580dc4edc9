package bench

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// canned returns a dialer whose connections respond with the given texts in order. A connection closes
// when the next text is empty, or when no text is left.
func canned(texts ...string) dialFunc {
	left := make(chan string, len(texts))
	for _, text := range texts {
		left <- text
	}
	close(left)
	return func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			buf := make([]byte, 1<<16)
			for {
				if _, err := theirs.Read(buf); err != nil {
					return
				}
				text := <-left
				if text == "" {
					return
				}
				if _, err := io.WriteString(theirs, text); err != nil || len(left) == 0 {
					return
				}
			}
		}()
		return ours, nil
	}
}

func testConn(t *testing.T, dial dialFunc) *conn {
	c := newConn(t.Context(), &Config{dial: dial, Timeout: time.Minute})
	t.Cleanup(c.close)
	return c
}

var anyRequest = request{url: "http://node/", header: http.Header{}}

func TestMissingResponses(t *testing.T) {
	for _, text := range []string{
		"", "HTTP/1.1", "HTTP/1.1 abc\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhel",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := testConn(t, canned(text))
			if got, err := c.call(anyRequest, 0); !errors.Is(err, errLost) {
				t.Errorf("%q: %+v, %v", text, got, err)
			}
		})
	}
}

func TestTimeoutAndCancellation(t *testing.T) {
	silent := func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go io.Copy(io.Discard, theirs)
		return ours, nil
	}
	synctest.Test(t, func(t *testing.T) {
		c := testConn(t, silent)
		start := time.Now()
		_, err := c.call(anyRequest, time.Minute)
		if took := time.Since(start); !errors.Is(err, errTimeout) || took != 2*time.Minute {
			t.Errorf("%v after %v", err, took)
		}
		ctx, cancel := context.WithCancel(t.Context())
		c.ctx = ctx
		time.AfterFunc(time.Second, cancel)
		start = time.Now()
		if _, err := c.call(anyRequest, time.Minute); err == nil || time.Since(start) != time.Second {
			t.Errorf("the end of the run: %v after %v", err, time.Since(start))
		}
	})
}

func TestNodes(t *testing.T) {
	for text, want := range map[string]string{
		"http://127.0.0.1:8080":      "http://127.0.0.1:8080/v1/spools/a",
		"http://127.0.0.1:8080/v1/":  "http://127.0.0.1:8080/v1/spools/a",
		"https://queue.example/x/v1": "https://queue.example/x/v1/spools/a",
		"http://[::1]":               "http://[::1]/v1/spools/a",
	} {
		if got, err := spoolURL(text, "a"); err != nil || got != want {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "127.0.0.1:8080", "ftp://x", "http://x?y", "http://x#y", "http:///v1"} {
		if got, err := spoolURL(text, "a"); err == nil {
			t.Errorf("%q: %+v", text, got)
		}
	}
}
