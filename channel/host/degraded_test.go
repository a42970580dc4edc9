package host_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// If a store can no longer save deduplication keys, the host must report that, even while the channel has
// no deliveries.
func TestAStoreThatStopsKeepingKeysIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		r := &rig{T: t, node: newNode(t, false), remote: &remote{store: channel.NewMemoryStore(time.Now)}, steps: `"steps": [{"enqueue": {"queue": "q"}}]}`}
		r.host = host.Start(host.Config{
			Node: r.node, Stores: map[string]channel.OpenStore{channel.BackendRedis: r.remote.open}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		defer r.host.Close(t.Context())
		r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "redis://h:1"}`)
		for _, policy := range []string{"allow", "deny"} {
			r.put(fsm.ChannelDocument, policy, `{"deduplication": {"header": "K", "connector": "store", "on_backend_error": "`+policy+`"}, `+r.steps)
		}
		r.expectReasons(&log, "", "")
		r.remote.full.Store(true)
		r.expectReasons(&log, "deliveries are not checked for duplicates", "deliveries with a key are rejected")
		r.put(fsm.ConnectorDocument, "other", `{"type": "cache", "backend": "redis", "url": "redis://h:2"}`)
		r.channel("late", "other")
		synctest.Wait()
		if s, _ := r.host.Status("late"); s.State != host.StateQuarantined || !strings.Contains(s.Reason, "cannot store keys") || s.Detail != "memory is full" {
			t.Errorf("a channel that comes now is %+v", s)
		}
		r.remote.full.Store(false)
		r.expectReasons(&log, "", "")
		if !strings.Contains(log.String(), "works again") {
			t.Errorf("the log has\n%s", &log)
		}
	})
}

// expectReasons waits until the host has probed the store again. It then checks the reasons for
// degradation that the channels "allow" and "deny" report.
func (r *rig) expectReasons(log *bytes.Buffer, allow, deny string) {
	r.Helper()
	time.Sleep(30 * time.Second)
	synctest.Wait()
	for name, want := range map[string]string{"allow": allow, "deny": deny} {
		s, _ := r.host.Status(name)
		if s.State != host.StateLoaded || (s.Reason != "") != (want != "") || !strings.Contains(s.Reason, want) || r.host.Degraded()[name] != s.Reason {
			r.Errorf("%s is %+v, want %q", name, s, want)
		}
		if (r.gauge("spoolraft_channel_degraded", name) == 1) != (want != "") || !strings.Contains(log.String(), want) {
			r.Errorf("%s: the metric or the log does not tell:\n%s", name, log)
		}
	}
}

// Reloading other channels must not cause extra attempts to start a channel's Kafka consumer (its ingress)
// that has failed.
func TestAFailedIngressIsRetriedOnSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, false)
		var tries atomic.Int32
		h := host.Start(host.Config{Node: n, Logger: slog.New(slog.DiscardHandler), Kafka: func(*channel.KafkaIngress, channel.Intake) (channel.Ingress, error) {
			tries.Add(1)
			return nil, errors.New("no such port")
		}})
		defer h.Close(t.Context())
		const broken, periods = 3, 10
		for i := range broken {
			n.do(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: fmt.Sprint("c", i),
				Payload: `{"steps": [{"enqueue": {"queue": "q"}}], "ingress": {"kafka": {"brokers": ["b:1"], "topic": "t", "group": "g"}}}`})
			time.Sleep(time.Second)
		}
		if got := tries.Load(); got != broken {
			t.Errorf("%d tries of %d channels that were just made", got, broken)
		}
		time.Sleep(periods * 30 * time.Second)
		if got := tries.Load(); got != broken*(1+periods) {
			t.Errorf("%d tries of %d channels in %d periods", got, broken, periods)
		}
	})
}

// A running delivery must finish if its channel stops deduplicating, even if the old store then
// fails.
func TestADeliverySurvivesTheRemovalOfDeduplication(t *testing.T) {
	t.Parallel()
	r := newRig(t, false)
	r.put(fsm.ConnectorDocument, "store", `{"type": "cache", "backend": "redis", "url": "redis://h:1"}`)
	r.channel("in", "store")
	r.becomes("in", host.StateLoaded)
	d := &channel.Delivery{Header: http.Header{"Idempotency-Key": {"k"}}, Read: func(int) error {
		r.put(fsm.ChannelDocument, "in", `{`+r.steps)
		await.UntilState(r, "it keeps no keys", func() (bool, any) { s, _ := r.host.Status("in"); return s.Store == "", s })
		r.remote.full.Store(true)
		return nil
	}}
	if _, err := r.host.Deliver(t.Context(), "in", d); err != nil {
		t.Error(err)
	}
	r.remote.full.Store(false) // let the host finish recording the delivery's key as processed
}

// The operator gets one log line, however many deliveries fail.
func TestAStepFailureIsLoggedOnce(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }))
	defer server.Close()
	var log bytes.Buffer
	r := &rig{T: t, node: newNode(t, false)}
	r.host = host.Start(host.Config{Node: r.node, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	r.put(fsm.ChannelDocument, "in", `{"steps": [{"http": {"url": "`+server.URL+`"}}]}`)
	for range 3 {
		if kind := r.kind(r.deliver("in", "k")); kind != channel.KindStepFailed {
			t.Errorf("a delivery ends with %q", kind)
		}
	}
	r.host.Close(t.Context())
	if n := strings.Count(log.String(), "a step of a channel failed"); n != 1 || !strings.Contains(log.String(), "channel=in") || !strings.Contains(log.String(), "the server responded with status 500") {
		t.Errorf("the log has %d lines about it:\n%s", n, &log)
	}
}
