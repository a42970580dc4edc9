package redis

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/storetest"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

func open(t *testing.T, server *redistest.Server) *store {
	t.Helper()
	s, err := Open(t.Context(), server.URL())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s.(*store)
}

func (s *store) flush(t *testing.T) {
	t.Helper()
	s.must(t, "FLUSHALL")
}

// must runs a command that has to succeed.
func (s *store) must(t *testing.T, command string, args ...any) any {
	t.Helper()
	reply, err := s.pool.do(t.Context(), command, args...)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// advance simulates the passing of d by shortening each key's lifetime, which is the store's
// only clock.
func advance(t *testing.T, s *store, d time.Duration) {
	t.Helper()
	for _, key := range s.must(t, "KEYS", prefix+"*").([]any) {
		left := s.must(t, "PTTL", key).(int64)
		s.must(t, "PEXPIRE", key, left-d.Milliseconds())
	}
}

func TestStore(t *testing.T) {
	server := redistest.Start(t)
	storetest.Run(t, func(t *testing.T) storetest.Harness {
		s := open(t, server)
		s.flush(t)
		return storetest.Harness{Store: s, Advance: func(d time.Duration) { advance(t, s, d) }, Tick: time.Minute}
	})
}

// rig is a test fixture: a channel that keeps its deduplication keys in Redis. The channel's only step is
// an HTTP request, and the test plays the server that receives it.
type rig struct {
	*testing.T
	server  *redistest.Server
	store   *store
	channel *channel.Channel
	lost    string // the error kind to expect of a delivery that loses its deduplication key to another while its step runs
	step    func()
	runs    int
	env     *channel.Env
	status  int    // the status that the step's server returns
	body    string // the body of each delivery
}

func (r *rig) RoundTrip(q *http.Request) (*http.Response, error) {
	r.runs++
	r.step()
	return &http.Response{StatusCode: r.status, Body: io.NopCloser(strings.NewReader("")), Request: q}, nil
}

func newRig(t *testing.T, policy string) *rig {
	r := &rig{T: t, server: redistest.Start(t), step: func() {}, status: 200}
	r.store = open(t, r.server)
	if policy == "deny" {
		r.lost = channel.KindUnconfirmed
	}
	c, err := channel.Parse([]byte(fmt.Sprintf(`{"deduplication": {"header": "Key", "window_secs": 3600, "on_backend_error": %q},
		"steps": [{"http": {"url": "http://server/"}}]}`, policy)))
	if err != nil {
		t.Fatal(err)
	}
	owner := byte(0)
	r.env = &channel.Env{
		Now: time.Now, HTTP: &http.Client{Transport: r}, NewOwner: func() fsm.Owner { owner++; return fsm.Owner{owner} },
		Channel: func(string) (*channel.Channel, bool) { return r.channel, true },
		Later:   func(run func(context.Context)) { go run(t.Context()) },
	}
	r.channel = channel.New("in", c, r.store, r.env)
	return r
}

// deliver makes a delivery with the given key. It checks the error kind ("" for success), and how often
// the channel's step has run in total.
func (r *rig) deliver(key, kind string, runs int) {
	r.Helper()
	_, err := r.channel.Deliver(r.Context(), &channel.Delivery{Header: http.Header{"Key": {key}}, Body: []byte(r.body)})
	var refusal *channel.Refusal
	errors.As(err, &refusal)
	if (err != nil || kind != "") && (refusal == nil || refusal.Kind != kind) {
		r.Errorf("the delivery of %s gives %v, want %q", key, err, kind)
	}
	if r.runs != runs {
		r.Errorf("after the delivery of %s there were %d runs, want %d", key, r.runs, runs)
	}
}

// bothPolicies runs a test once for each value of the channel's on_backend_error setting. While the store
// is unavailable, "allow" processes deliveries without deduplication and "deny" rejects them. The test
// receives what to expect of such a delivery: the error kind, and how often the step runs.
func bothPolicies(t *testing.T, test func(r *rig, refused string, run int)) {
	t.Run("allow", func(t *testing.T) { t.Parallel(); test(newRig(t, "allow"), "", 1) })
	t.Run("deny", func(t *testing.T) { t.Parallel(); test(newRig(t, "deny"), "dedup_unavailable", 0) })
}

func TestAServerThatIsLostAndComesBackIsUsedAgain(t *testing.T) {
	bothPolicies(t, func(r *rig, refused string, run int) {
		r.deliver("a", "", 1)
		r.server.Kill()
		r.deliver("a", refused, 1+run)
		r.deliver("b", refused, 1+2*run)
		r.server.Restart()
		r.deliver("c", "", 2+2*run)
		r.deliver("c", "duplicate", 2+2*run)
	})
}

func TestASlowServerCountsAsUnavailable(t *testing.T) {
	bothPolicies(t, func(r *rig, refused string, run int) {
		r.deliver("a", "", 1)
		r.server.Pause()
		r.deliver("b", refused, 1+run)
		r.server.Resume()
		r.deliver("c", "", 2+run)
		r.deliver("c", "duplicate", 2+run)
	})
}

func TestASuccessIsSettledAfterARestartOfRedis(t *testing.T) {
	bothPolicies(t, func(r *rig, _ string, _ int) {
		r.step = func() { r.server.Kill(); r.server.Restart() }
		r.deliver("a", "", 1)
		r.deliver("a", "duplicate", 1)
	})
}

// After Redis is flushed, repeats of known keys are processed again. A delivery that is running during the
// flush loses its claim on its key. If another delivery then claims that key, the first delivery must not
// overwrite the new claim.
func TestAFlushedServerForgets(t *testing.T) {
	bothPolicies(t, func(r *rig, _ string, _ int) {
		r.deliver("a", "", 1)
		r.store.flush(r.T)
		r.deliver("a", "", 2)
		r.step = func() {
			r.store.flush(r.T)
			r.claimByAnother("b", channel.Claimed)
		}
		r.deliver("b", r.lost, 3)
		r.deliver("b", channel.KindDuplicate, 3)
		r.claimByAnother("b", channel.Claimed) // It still holds the key.
	})
}

func TestAnExpiredClaimDoesNotOverwriteANewerOne(t *testing.T) {
	bothPolicies(t, func(r *rig, _ string, _ int) {
		r.step = func() {
			advance(r.T, r.store, time.Hour)
			r.claimByAnother("a", channel.Claimed)
		}
		r.deliver("a", r.lost, 1)
		r.deliver("a", channel.KindDuplicate, 1)
		r.claimByAnother("a", channel.Claimed) // It still holds the key.
		r.step = func() { advance(r.T, r.store, time.Hour) }
		r.deliver("b", "", 2)
		r.deliver("b", "duplicate", 2)
	})
}

func (r *rig) claimByAnother(key string, want channel.Verdict) {
	r.Helper()
	c := channel.Claim{Channel: "in", Key: fsm.FingerprintOf(key), Owner: fsm.Owner{99}}
	if d, err := r.store.Claim(r.Context(), c, channel.Terms{Window: time.Hour, Lapse: time.Minute}); err != nil || d.Verdict != want {
		r.Errorf("another's claim gives %+v, %v", d, err)
	}
}

func TestAServerThatIsUnreachableCannotBeOpened(t *testing.T) {
	server := redistest.Start(t)
	server.Kill()
	if _, err := Open(t.Context(), server.URL()); err == nil {
		t.Error("a server that is gone was opened")
	}
	server.Restart()
	open(t, server)
}

func TestErrorsDoNotRevealThePassword(t *testing.T) {
	for _, url := range []string{"http://:secret@host", "redis://:x#secret@host", "redis://host:1?secret@host", "redis://:secret@" + parts.RefusingAddress(t)} {
		if _, err := Open(t.Context(), url); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s gives %v", url, err)
		}
	}
}

// channel.Try must explain why a Redis server that is full, or is a replica, cannot store keys. Both
// servers respond to PING, so a connection test alone would accept them.
func TestAServerThatCannotStoreKeysIsExplained(t *testing.T) {
	owner := byte(0)
	try := func(s *store) error {
		return channel.Try(t.Context(), s, func() fsm.Owner { owner++; return fsm.Owner{owner} })
	}
	host, port, _ := net.SplitHostPort(redistest.Start(t).Address())
	for name, c := range map[string]struct {
		spoil []any
		want  string
	}{
		"full":    {[]any{"CONFIG", "SET", "maxmemory", "1"}, "memory is full"},
		"replica": {[]any{"REPLICAOF", host, port}, "is a replica"},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, redistest.Start(t))
			if err := try(s); err != nil {
				t.Fatal(err)
			}
			s.must(t, c.spoil[0].(string), c.spoil[1:]...)
			if err := try(s); err == nil || !strings.Contains(err.Error(), c.want) || !errors.Is(err, fsm.ErrNotApplied) {
				t.Errorf("gives %v", err)
			}
		})
	}
}

// TestAUserForOneChannel checks a Redis user that may access only one channel's keys.
func TestAUserForOneChannel(t *testing.T) {
	server := redistest.Start(t)
	admin := open(t, server)
	admin.must(t, "ACL", "SETUSER", "mine", "on", ">secret", "+@all", "~"+prefix+"mine:*")
	opened, err := Open(t.Context(), "redis://mine:secret@"+server.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	if err := channel.Try(t.Context(), opened, func() fsm.Owner { return fsm.Owner{1} }); err != nil {
		t.Errorf("it is refused: %v", err)
	}
	terms := channel.Terms{Window: time.Minute, Lapse: time.Minute}
	if d, err := opened.Claim(t.Context(), channel.Claim{Channel: "mine"}, terms); err != nil || d.Verdict != channel.Claimed {
		t.Errorf("a claim in its channel's name gives %+v, %v", d, err)
	}
	if _, err := opened.Claim(t.Context(), channel.Claim{Channel: "another"}, terms); !errors.Is(err, channel.ErrKeysOfOthers) || !errors.Is(err, fsm.ErrNotApplied) {
		t.Errorf("one in another's gives %v", err)
	}
}

func TestOneNodeOfARedisClusterIsRefused(t *testing.T) {
	_, port, _ := net.SplitHostPort(parts.FreeAddress(t))
	s := open(t, redistest.Start(t, "--cluster-enabled", "yes", "--cluster-port", port))
	if err := channel.Try(t.Context(), s, func() fsm.Owner { return fsm.Owner{1} }); err == nil || !strings.Contains(err.Error(), "not complete") {
		t.Errorf("a node without keys of its own gives %v", err)
	}
	if n := masters("cluster_state:ok\r\ncluster_known_nodes:6\r\ncluster_size:3\r\n"); n != 3 {
		t.Errorf("%d servers share the keys, want 3", n)
	}
}

func TestAPortWithoutTLSIsExplained(t *testing.T) {
	server := redistest.Start(t)
	open(t, server).must(t, "CONFIG", "SET", "requirepass", "secret")
	if _, err := Open(t.Context(), "rediss://:secret@"+server.Address()); err == nil || !strings.Contains(err.Error(), "without TLS") {
		t.Errorf("gives %v", err)
	}
}

// Redis stores an [fsm.Owner] with each key, to identify the delivery that claimed it. With compare_body
// and final_statuses, the channel also packs the body's digest and the step's HTTP status into that value.
// The Redis scripts must therefore store and return the value unchanged.
func TestKeyOptionsWorkInRedis(t *testing.T) {
	r := newRig(t, "deny")
	c, err := channel.Parse([]byte(`{"deduplication": {"header": "Key", "compare_body": true}, "steps": [{"http": {"url": "http://server/", "answer": {"final_statuses": [402]}}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	r.channel, r.status = channel.New("in", c, r.store, r.env), 402
	r.deliver("a", "", 1)
	r.deliver("a", channel.KindFinalStatus, 1)
	r.body = "another"
	r.deliver("a", channel.KindKeyReused, 1)
}

func TestAUserWithoutINFOGetsAWarning(t *testing.T) {
	s := open(t, redistest.Start(t))
	if got, err := s.Evictions(t.Context()); err != nil || got != (channel.Evictions{}) {
		t.Errorf("a default server reports %+v, %v", got, err)
	}
	s.must(t, "ACL", "SETUSER", "default", "-info")
	if got, err := s.Evictions(t.Context()); err != nil || got.Possible || !strings.Contains(got.Warning, "INFO") {
		t.Errorf("without INFO it reports %+v, %v", got, err)
	}
}
