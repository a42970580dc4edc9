package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func aheadCommands() []namedCommand {
	return []namedCommand{
		{"receive ahead", fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: "jobs", Count: 300, MaxBytes: 1_000, Slots: 2}},
		{"release in place", fsm.Command{Op: fsm.OpRelease, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease, Queue: 1, Message: 2, Moves: 1}, KeepPlace: true}},
	}
}

// A consumer with one slot fetches ahead, starts its first message, and crashes, again and again.
func TestACrashFailsNoMessageThatWasFetchedAhead(t *testing.T) {
	const messages = 5
	for maxRetries := range uint32(4) {
		r := newDeliveryRig(t, func(s *fsm.Settings) { s.MaxRetries = maxRetries })
		r.ok(fsm.AdoptRules(fsm.FetchingAhead, false))
		for range messages {
			r.ok(fsm.Command{Op: fsm.OpSend, Queue: "q"})
		}
		starts, largest := map[fsm.MessageID]uint32{}, 0
		for range messages * (maxRetries + 1) {
			got := r.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: messages, MaxBytes: 1_000, Slots: 1})
			if got.Code == fsm.CodeOK {
				starts[got.Deliveries[0].ID]++
			}
			largest = max(largest, len(got.Deliveries))
			r.nowMs += 3_600_000
		}
		for id, times := range starts {
			if times < maxRetries {
				t.Errorf("with %d retries, message %v was started %d times", maxRetries, id, times)
			}
		}
		fetchedAhead := largest == messages
		if len(starts) != messages || r.stats("q").Failed != messages || fetchedAhead != (maxRetries > 1) {
			t.Errorf("with %d retries, the starts are %v, and the largest response had %d messages", maxRetries, starts, largest)
		}
	}
}

func TestAQueueThatCountsLeasesGivesNothingAhead(t *testing.T) {
	for name, tt := range map[string]struct {
		rate        fsm.RateLimit
		concurrency uint32
		tenant      string
		want        int
	}{
		"plain":       {want: 5},
		"rate":        {rate: fsm.RateLimit{IntervalMicros: 1_000, Burst: 10}, want: 2},
		"concurrency": {concurrency: 10, want: 2},
		"tenant":      {tenant: "acme", want: 2},
	} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(fsm.FetchingAhead, false))
		r.create("q", func(s *fsm.Settings) { s.RecvRateLimit, s.TenantConcurrency = tt.rate, tt.concurrency })
		for range 5 {
			r.ok(withTenant(fsm.Command{Op: fsm.OpSend, Queue: "q"}, tt.tenant))
		}
		got := r.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 5, MaxBytes: 1_000, Slots: 2})
		if len(got.Deliveries) != tt.want {
			t.Errorf("%s: two slots got %d messages, want %d", name, len(got.Deliveries), tt.want)
		}
	}
}
