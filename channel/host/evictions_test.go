package host_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/channel/redis"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/redistest"
)

// evictingStore returns the eviction report that the test sets.
type evictingStore struct {
	channel.RemoteStore
	report *atomic.Pointer[channel.Evictions]
}

func (s evictingStore) Evictions(context.Context) (channel.Evictions, error) {
	return *s.report.Load(), nil
}

func TestAnEvictionDegradesAChannelForItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var report atomic.Pointer[channel.Evictions]
		r := &rig{T: t, node: newNode(t, false), remote: &remote{store: channel.NewMemoryStore(time.Now)}, steps: `"steps": [{"enqueue": {"queue": "q"}}]}`}
		open := func(ctx context.Context, url string) (channel.RemoteStore, error) {
			store, err := r.remote.open(ctx, url)
			return evictingStore{store, &report}, err
		}
		r.host = host.Start(host.Config{Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: open}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		defer r.host.Close(t.Context())
		report.Store(&channel.Evictions{Total: 5})
		r.connector("redis://h:1")
		r.channel("in", "store")
		for _, step := range []struct {
			name     string
			report   channel.Evictions
			after    time.Duration
			degraded bool
		}{
			{"evictions under an earlier policy", channel.Evictions{Total: 5}, 25 * time.Second, false},
			{"a policy that evicts", channel.Evictions{Possible: true, Total: 5, Warning: "can evict"}, 30 * time.Second, false},
			{"an eviction", channel.Evictions{Possible: true, Total: 6, Warning: "can evict"}, 30 * time.Second, true},
			{"a corrected policy", channel.Evictions{Total: 6}, 4 * time.Minute, true},
			{"the end of the window", channel.Evictions{Total: 6}, time.Minute, false},
			{"a restart", channel.Evictions{}, 30 * time.Second, false},
		} {
			report.Store(&step.report)
			time.Sleep(step.after)
			synctest.Wait()
			s, _ := r.host.Status("in")
			if s.Warning != step.report.Warning || strings.Contains(s.Reason, "evicted") != step.degraded || r.host.Degraded()["in"] != s.Reason {
				t.Errorf("after %s the status is %+v", step.name, s)
			}
			if (r.gauge("spoolraft_channel_degraded", "in") == 1) != step.degraded || (r.gauge("spoolraft_channel_warning", "in") == 1) != (s.Warning != "") {
				t.Errorf("after %s the metrics differ from the status", step.name)
			}
		}
		if strings.Count(log.String(), "can evict") != 1 || strings.Count(log.String(), "has evicted") != 1 {
			t.Errorf("the log has\n%s", &log)
		}
	})
}

func TestARealRedisThatEvictsIsReported(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--maxmemory", "8mb", "--maxmemory-policy", "volatile-lru")
	r := &rig{T: t, node: newNode(t, false), steps: `"steps": [{"enqueue": {"queue": "q"}}]}`}
	r.host = host.Start(host.Config{Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: redis.Open}, Logger: slog.New(slog.DiscardHandler)})
	defer r.host.Close(t.Context())
	r.connector(server.URL())
	r.channel("in", "store")
	if s := r.becomes("in", host.StateLoaded); !strings.Contains(s.Warning, "volatile-lru") || s.Reason != "" {
		t.Errorf("before any eviction the status is %+v", s)
	}
	other := dialRedis(t, server) // another application's cache
	for i := range 200 {
		if _, err := other.Do("SET", i, make([]byte, 100_000), "EX", 3600); err != nil {
			t.Fatal(err)
		}
	}
	r.connector(server.URL() + "/0") // changing the URL opens a new connection, which checks for evictions at once
	await.UntilState(r, "the channel is degraded", func() (bool, any) {
		s, _ := r.host.Status("in")
		return strings.Contains(s.Reason, "has evicted keys"), s
	})
}
