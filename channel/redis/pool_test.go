package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/redis/redistest"
	"github.com/spoolraft/spoolraft/fsm"
)

func mustOpen(t *testing.T, url string) *store {
	t.Helper()
	s, err := Open(t.Context(), url)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	t.Cleanup(func() { s.Close() })
	return s.(*store)
}

func claimAKey(ctx context.Context, s *store) error {
	_, err := s.Claim(ctx, channel.Claim{Channel: "in"}, channel.Terms{Window: time.Minute, Lapse: time.Minute})
	return err
}

// tlsFront serves a Redis server over TLS, with a certificate that no CA has signed.
func tlsFront(t *testing.T, server *redistest.Server) string {
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: donor.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			front, err := l.Accept()
			if err != nil {
				return
			}
			back, err := net.Dial("tcp", server.Address())
			if err != nil {
				front.Close()
				continue
			}
			go func() { _, _ = io.Copy(back, front); back.Close() }()
			go func() { _, _ = io.Copy(front, back); front.Close() }()
		}
	}()
	return l.Addr().String()
}

func TestEveryFormOfStoredURLConnects(t *testing.T) {
	dir, err := os.MkdirTemp("", "redis") // The path of a socket must be short.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	socket := filepath.Join(dir, "socket")
	server := redistest.Start(t, "--unixsocket", socket)
	admin, at := open(t, server), server.Address()
	admin.must(t, "ACL", "SETUSER", "app", "on", ">p@ss", "+@all", "~*")
	admin.must(t, "ACL", "SETUSER", "open", "on", "nopass", "+@all", "~*")
	check := func(url string, want ...string) {
		t.Helper()
		s := mustOpen(t, url)
		session := string(s.must(t, "CLIENT", "INFO").([]byte))
		for _, field := range want {
			if !strings.Contains(session, " "+field+" ") {
				t.Errorf("%s gives a session without %s: %s", url, field, session)
			}
		}
		if err := claimAKey(t.Context(), s); err != nil {
			t.Errorf("%s: %v", url, err)
		}
	}
	check("redis://"+at+"/", "db=0", "user=default")
	check("redis://:unneeded@"+at, "user=default")
	check("redis://app:p%40ss@"+at+"/2", "db=2", "user=app")
	check("redis://open@"+at, "user=default")
	check("redis://open@"+at+"?auth_empty_password=true", "user=open")
	check("redis://"+at+"/2?db=3&client_name=queue&protocol=3&read_timeout=1s&max_retries=5", "db=3", "name=queue")
	check("unix://app:p%40ss@"+socket+"?db=4", "db=4", "user=app")
	secured := "rediss://app:p%40ss@" + tlsFront(t, server) + "/5"
	check(secured+"?skip_verify=true", "db=5", "user=app")
	if _, err := Open(t.Context(), secured); !errors.As(err, new(*tls.CertificateVerificationError)) {
		t.Errorf("an unknown certificate gives %v", err)
	}
	admin.must(t, "CONFIG", "SET", "requirepass", "secret")
	check("redis://:secret@"+at, "user=default")
	for _, url := range []string{"redis://" + at, "redis://:wrong@" + at, "redis://app:wrong@" + at} {
		if _, err := Open(t.Context(), url); !errors.Is(err, errCredentials) {
			t.Errorf("%s gives %v", url, err)
		}
	}
}

func TestURLsHaveDefaultsAndLimits(t *testing.T) {
	for url, want := range map[string]endpoint{
		"redis://?pool_size=3": {address: "localhost:6379", connections: 3, idleConnections: 3, idleTime: 30 * time.Minute},
		"redis://[::1]?pool_size=9&max_active_conns=4&max_idle_conns=2&idle_timeout=-1&max_conn_age=60": {
			address: "[::1]:6379", connections: 4, idleConnections: 2, lifetime: time.Minute},
		"redis://h:1?pool_size=1&conn_max_idle_time=5s&conn_max_lifetime=1h": {
			address: "h:1", connections: 1, idleConnections: 1, idleTime: 5 * time.Second, lifetime: time.Hour},
	} {
		want.network = "tcp"
		if got, err := parseURL(url); err != nil || got != want {
			t.Errorf("%s gives %+v, %v", url, got, err)
		}
	}
	for _, url := range []string{"", "h:6379", "valkey://h", "unix://", "redis://h/x", "redis://h/-1", "redis://h/1/2", "redis://h?db=x",
		"redis://h?typo=1", "redis://h?skip_verify=true", "rediss://h?skip_verify=yes", "redis://h?pool_size=-1", "redis://h?idle_timeout=soon"} {
		if _, err := parseURL(url); err != errURL {
			t.Errorf("%q gives %v", url, err)
		}
	}
}

func TestAConnectionThatTheServerHasClosedIsNotUsed(t *testing.T) {
	server := redistest.Start(t)
	s, admin := open(t, server), open(t, server)
	first := s.must(t, "CLIENT", "ID")
	if again := s.must(t, "CLIENT", "ID"); again != first {
		t.Errorf("the connection %v was replaced by %v", first, again)
	}
	admin.must(t, "CLIENT", "KILL", "ID", first)
	if err := claimAKey(t.Context(), s); err != nil {
		t.Error(err)
	}
}

// After a failover, a managed service's name leads to the new primary, but open connections still lead to the old one.
func TestAConnectionToAReplicaIsDropped(t *testing.T) {
	s := open(t, redistest.Start(t))
	host, port, _ := net.SplitHostPort(redistest.Start(t).Address())
	s.must(t, "REPLICAOF", host, port)
	before := s.must(t, "CLIENT", "ID")
	if err := claimAKey(t.Context(), s); !errors.Is(err, fsm.ErrNotApplied) {
		t.Fatalf("a claim at a replica gives %v", err)
	}
	if s.must(t, "CLIENT", "ID") == before {
		t.Error("the connection is still in use")
	}
}

// One caller waits for a reply, and the others for a connection.
func TestEveryWaitEndsAtTheDeadline(t *testing.T) {
	server := redistest.Start(t)
	secured := "rediss://" + server.Address()
	s := mustOpen(t, server.URL()+"?pool_size=1")
	server.Pause()
	defer server.Resume()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	errs := make(chan error, 4)
	var callers sync.WaitGroup
	for range cap(errs) {
		callers.Go(func() { errs <- claimAKey(ctx, s) })
	}
	handshake, _ := parseURL(secured)
	if _, err := handshake.connect(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a TLS handshake gives %v", err)
	}
	callers.Wait()
	close(errs)
	unknown := 0
	for err := range errs {
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a claim gives %v", err)
		}
		if !errors.Is(err, fsm.ErrNotApplied) {
			unknown++
		}
	}
	if unknown == 0 {
		t.Error("a claim that reached the server was reported as not applied")
	}
	s.Close()
	if err := claimAKey(t.Context(), s); !errors.Is(err, fsm.ErrClosed) {
		t.Errorf("a closed store gives %v", err)
	}
}
