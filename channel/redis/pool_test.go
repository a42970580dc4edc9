package redis

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/redistest"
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

// tlsFront serves a Redis server over TLS, with a certificate that has signed itself.
func tlsFront(t *testing.T, server *redistest.Server) (address, ca string) {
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
	return l.Addr().String(), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))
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
	admin.must(t, "ACL", "SETUSER", "nameless", "on", ">p", "+@all", "-client|setname", "~*")
	check("redis://nameless:p@"+at+"?client_name=queue", "user=nameless")
	front, ca := tlsFront(t, server)
	secured := "rediss://app:p%40ss@" + front + "/5"
	check(secured+"?ca="+url.QueryEscape(ca), "db=5", "user=app")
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
// After a failover, the server's address leads to a new primary, so one failure must replace all connections.
func TestNoConnectionOutlivesAFailure(t *testing.T) {
	host, port, _ := net.SplitHostPort(redistest.Start(t).Address())
	for name, trouble := range map[string][]any{
		"a replica":      {"REPLICAOF", host, port},
		"a full server":  {"CONFIG", "SET", "maxmemory", "1"},
		"a lone primary": {"CONFIG", "SET", "min-replicas-to-write", "1"},
	} {
		server := redistest.Start(t)
		s, admin := open(t, server), open(t, server)
		var newest int64
		if _, err := s.pool.use(t.Context(), func(redis.Conn) (any, error) { // This opens a second connection.
			newest = s.must(t, "CLIENT", "ID").(int64)
			return nil, nil
		}); err != nil {
			t.Fatal(err)
		}
		if _, err := admin.pool.do(t.Context(), trouble[0].(string), trouble[1:]...); err != nil {
			t.Fatal(err)
		}
		if err := claimAKey(t.Context(), s); !errors.Is(err, fsm.ErrNotApplied) {
			t.Fatalf("a claim at %s gives %v", name, err)
		}
		if id := s.must(t, "CLIENT", "ID").(int64); id <= newest {
			t.Errorf("the connection %d to %s is still in use", id, name)
		}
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
	handshake, _ := endpointAt(secured)
	if _, err := handshake.connect(ctx, 0); !errors.Is(err, context.DeadlineExceeded) {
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
