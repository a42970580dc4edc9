package plain

import (
	"bufio"
	"bytes"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

const plainText = "POST /v1/spools/default/queues/orders/send?handle=true HTTP/1.1\r\n" +
	"Host: localhost:8080\r\nauthorization: Bearer k\r\nX-odd-nAme: \t a b \r\nContent-Length: 5\r\n\r\n12345"

// TestPlainRequests checks which requests count as plain (simple enough to bypass net/http's server), and
// the length that read reports for each.
func TestPlainRequests(t *testing.T) {
	line, rest, _ := strings.Cut(plainText, "\r\n")
	with := func(field string) string { return line + "\r\n" + field + "\r\n" + rest }
	tests := []struct {
		name, text string
		size       int
	}{
		{"whole", plainText, len(plainText)},
		{"two", plainText + plainText, len(plainText)},
		{"kept alive", with("Connection: keep-alive"), len(plainText) + len("Connection: keep-alive\r\n")},
		{"no body", strings.Replace(plainText, "Content-Length: 5\r\n", "", 1), len(plainText) - len("Content-Length: 5\r\n") - 5},
		{"a part of the body", plainText[:len(plainText)-1], len(plainText)},

		{"nothing", "", 0},
		{"a part of the head", plainText[:100], 0},
		{"a long body", strings.Replace(plainText, ": 5", ": 65536", 1), 0},
		{"another method", strings.Replace(plainText, "POST", "PUT", 1), 0},
		{"another path", strings.Replace(plainText, "spools", "channels", 1), 0},
		{"an escape", strings.Replace(plainText, "orders", "%6Frders", 1), 0},
		{"an old version", strings.Replace(plainText, "HTTP/1.1", "HTTP/1.0", 1), 0},
		{"no host", strings.Replace(plainText, "Host: localhost:8080\r\n", "", 1), 0},
		{"two hosts", with("Host: other"), 0},
		{"two lengths", with("Content-Length: 5"), 0},
		{"a length that is none", strings.Replace(plainText, ": 5", ": +5", 1), 0},
		{"a header twice", with("X-Odd-Name: c"), 0},
		{"to be closed", with("Connection: close"), 0},
		{"chunks", with("Transfer-Encoding: chunked"), 0},
		{"an expectation", with("Expect: 100-continue"), 0},
		{"a space in a name", with("X Odd: c"), 0},
		{"a line without a name", with("odd"), 0},
		{"a folded line", with("X-Folded: c\r\n d"), 0},
		{"a bare line feed", with("X-Feed: c\nd: e"), 0},
		{"other letters", with("X-Letters: \xc3\xa9"), 0},
		{"many headers", with(strings.Repeat("A: b\r\n", 20) + "A: b"), 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if size := newRequest(t.Context(), "", namesOf(nil)).read([]byte(test.text)); size != test.size {
				t.Errorf("%d bytes of %d, want %d", size, len(test.text), test.size)
			}
		})
	}
}

// FuzzPlainRequest checks that read, the fast-path parser, parses each request that it accepts exactly as
// net/http does. The test first reads another request into the same value, to check that nothing of that
// request is left over.
func FuzzPlainRequest(f *testing.F) {
	f.Add(plainText)
	f.Add(strings.Replace(plainText, "?handle=true", "", 1))
	f.Add("POST /v1/spools/a?b=c&d HTTP/1.1\r\nHost: [::1]:8080\r\nConnection: keep-alive\r\nTe: trailers\r\nAccept:\r\n\r\nPOST")
	f.Fuzz(func(t *testing.T, text string) {
		got := newRequest(t.Context(), "", namesOf(nil))
		if got.read([]byte(plainText)) == 0 {
			t.Fatal("the first was not taken")
		}
		size := got.read([]byte(text))
		if size == 0 || size > len(text) {
			return
		}
		reader := strings.NewReader(text)
		in := bufio.NewReaderSize(reader, len(text)+16)
		want, err := http.ReadRequest(in)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		gotBody, _ := io.ReadAll(got.Body)
		wantBody, err := io.ReadAll(want.Body)
		if err != nil || !bytes.Equal(gotBody, wantBody) || len(text)-size != in.Buffered() {
			t.Errorf("%q: %d bytes with the body %q, want %d with %q (%v)", text, size, gotBody, len(text)-in.Buffered(), wantBody, err)
		}
		if got.Method != want.Method || *got.URL != *want.URL || got.RequestURI != want.RequestURI || got.Host != want.Host || got.Proto != want.Proto ||
			got.ContentLength != want.ContentLength || got.Close != want.Close || len(want.TransferEncoding)+len(want.Trailer) > 0 ||
			!maps.EqualFunc(got.Header, want.Header, slices.Equal[[]string]) {
			t.Errorf("%q:\n%+v, want\n%+v", text, got.Request, want)
		}
	})
}
