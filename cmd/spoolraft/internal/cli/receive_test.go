package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

// recv --follow continues after an empty wait and a lost response, and exits successfully when
// it is interrupted.
func TestFollow(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	f := &fake{t: t, replies: []reply{leased("one"), {status: 204}, {status: 204}, {drop: true}, leased("two"), {status: 204}, {status: 204}}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(f.requests()) == 6 && ctx.Err() == nil {
			interrupt()
			<-r.Context().Done()
			return
		}
		f.ServeHTTP(w, r)
	}))
	defer server.Close()
	var stdout, stderr bytes.Buffer
	code := Run(ctx, strings.Fields("recv jobs --follow --ack --raw --separator \\n --key k --api "+server.URL), strings.NewReader(""), &stdout, &stderr)
	if code != exit.Done || stdout.String() != "one\ntwo\n" {
		t.Errorf("exit code %d, printed %q, stderr %q", code, stdout.String(), stderr.String())
	}
}

// A reader of a pipe may stop at any time, so only a file gets messages that were fetched ahead.
func TestOnlyAFileGetsMessagesAhead(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	lines := strings.Repeat("a\nb\nc\n", 500)
	s.exits(exit.Done, "", lines, "send --lines q")
	file, err := os.Create(filepath.Join(t.TempDir(), "received"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var stderr bytes.Buffer
	var requests atomic.Int64
	node, _ := url.Parse(s.url)
	counter := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		requests.Add(1)
		r.SetURL(node)
	}})
	defer counter.Close()
	code := Run(t.Context(), strings.Fields(`recv q --count 1497 --ack --raw --separator \n --key k --api `+counter.URL), nil, file, &stderr)
	received, _ := os.ReadFile(file.Name())
	if c := s.counts("q"); code != exit.Done || string(received)+"a\nb\nc\n" != lines || c.Visible != 3 || c.Pending != 0 || requests.Load() > 10 {
		t.Errorf("exit code %d, stderr %q, %d bytes in %d requests, %+v", code, stderr.String(), len(received), requests.Load(), c.Stats)
	}
	Run(t.Context(), s.args("recv --count 3 --ack --raw q"), nil, writerFunc(func(p []byte) (int, error) {
		if leased := s.counts("q").Pending; leased != 1 {
			t.Errorf("%d messages are leased for a pipe", leased)
		}
		return len(p), nil
	}), &stderr)
}

func TestMessagesThatCannotBeWrittenKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.exits(exit.Done, "", "a\nb\nc\n", "send --lines q")
	Run(t.Context(), s.args("recv --count 2 --ack --raw q"), nil, writerFunc(func([]byte) (int, error) { return 0, os.ErrPermission }), io.Discard)
	var received bytes.Buffer
	Run(t.Context(), s.args("recv --count 3 --ack --raw q"), nil, &received, io.Discard)
	if received.String() != "abc" {
		t.Errorf("the next command received %q", &received)
	}
}

// writerFunc adapts a function to io.Writer, so that a test can control how standard output behaves.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// No matter how recv ends, the messages that it has not printed become visible again without
// counting a retry.
func TestUnprintedMessagesAreReleased(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, tt := range []struct {
		queue, flags    string
		interrupted     bool // whether a signal arrives during the first write; otherwise the second write fails
		code            int
		visible, leased int64
	}{
		{"broken", "--count 3 --ack --raw", false, exit.Unknown, 2, 0},
		{"broken-batch", "--count 3 --per-group 3 --ack --raw", false, exit.Unknown, 2, 0},
		{"broken-unsettled", "--count 3 --per-group 3 --receive-key k --json", false, exit.Unknown, 2, 1},
		{"interrupted", "--follow --per-group 3 --ack --raw", true, exit.Done, 2, 0},
	} {
		s.ok("queue create", tt.queue)
		s.exits(exit.Done, "", "a\nb\nc\n", "send --lines --group g", tt.queue)
		ctx, interrupt := context.WithCancel(t.Context())
		writes := 0
		stdout := writerFunc(func(p []byte) (int, error) {
			if writes++; writes > 1 {
				return 0, io.ErrClosedPipe
			}
			if tt.interrupted {
				interrupt()
			}
			return len(p), nil
		})
		var stderr bytes.Buffer
		code := Run(ctx, s.args("recv "+tt.flags, tt.queue), nil, stdout, &stderr)
		interrupt()
		if c := s.counts(tt.queue); code != tt.code || c.Visible != tt.visible || c.Pending != tt.leased || c.NackedTotal != 0 {
			t.Errorf("%s: exit code %d, stderr %q, %+v", tt.queue, code, stderr.String(), c.Stats)
		}
	}
}

func TestInterruptWhileTheResponseIsOnItsWay(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("send q x")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	node, err := url.Parse(s.url)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(node)
	proxy.ModifyResponse = func(res *http.Response) error {
		if strings.HasSuffix(res.Request.URL.Path, "/recv") {
			interrupt()
			<-res.Request.Context().Done()
		}
		return nil
	}
	slow := httptest.NewServer(proxy)
	defer slow.Close()
	code := Run(ctx, strings.Fields("recv q --follow --key k --api "+slow.URL), nil, io.Discard, io.Discard)
	if c := s.counts("q"); code != exit.Nothing || c.Visible != 1 || c.ReleasedTotal != 1 {
		t.Errorf("exit code %d, %+v", code, c.Stats)
	}
}

// hanging returns the address of a node that stops responding once hung is set.
func (s shell) hanging(hung *atomic.Bool) string {
	node, err := url.Parse(s.url)
	if err != nil {
		s.t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !hung.Load() {
			proxy.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body) // The server notices a disconnect only after it has read the body.
		<-r.Context().Done()
	}))
	s.t.Cleanup(server.Close)
	return server.URL
}

func TestMessagesAreReleasedPastAHungNode(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q")
	s.ok("send q x")
	var hung atomic.Bool
	stdout := writerFunc(func([]byte) (int, error) {
		hung.Store(true)
		return 0, io.ErrClosedPipe
	})
	Run(t.Context(), strings.Fields("recv q --json --key k --api "+s.hanging(&hung)+","+s.url), nil, stdout, io.Discard)
	s.await("q", func(c client.Counts) bool { return c.ReleasedTotal == 1 })
}

// After a node fails a receive, neither the retry nor the ack goes to that node.
func TestReceiveStaysWithTheNodeThatResponds(t *testing.T) {
	failing, healthy := &fake{t: t, replies: []reply{{drop: true}}}, &fake{t: t, replies: []reply{leased("x"), {status: 204}}}
	got := runAlone("", strings.Fields("recv q --ack --key k --api "+newServer(t, failing)+","+newServer(t, healthy)))
	if got.code != exit.Done || len(failing.requests()) != 1 {
		t.Errorf("%+v after %d requests to the failing node", got, len(failing.requests()))
	}
}

// recv --follow must pause after an empty receive. The test ends the command before that pause is
// over, so a second request shows that the command did not pause.
func TestFollowPausesBetweenEmptyReceives(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), emptyPause*3/4)
	defer cancel()
	f := &fake{t: t, replies: []reply{{status: 204}}}
	code := Run(ctx, strings.Fields("recv q --follow --wait 0 --key k --api "+newServer(t, f)), nil, io.Discard, io.Discard)
	receives := 0
	for _, r := range f.requests() {
		if strings.Contains(r.line, "/recv?") {
			receives++
		}
	}
	if code != exit.Nothing || receives > 1 {
		t.Errorf("exit code %d after %d receives", code, receives)
	}
}

func TestRecvWaitsOutARateLimit(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.ok("queue create q --recv-rate-limit 100000:1")
	s.exits(exit.Done, "", "a\nb\nc\nd\ne\nf\n", "send q --lines --group g")
	if got := s.ok("recv q --count 3 --ack --raw") + s.ok("recv q --count 3 --per-group 3 --ack --raw"); got != "abcdef" {
		t.Errorf("received %q", got)
	}

	s.ok("queue create slow --recv-rate-limit 3600000000:1")
	s.exits(exit.Done, "", "a\nb\n", "send slow --lines")
	s.exits(exit.Unknown, "rate_limited", "", "recv slow --count 2 --wait 60")
}
