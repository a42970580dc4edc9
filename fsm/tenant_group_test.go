package fsm_test

import (
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// sendIn returns a send to the queue "q". The tenant and the group may be empty.
func sendIn(tenant, group, payload string) fsm.Command {
	c := send("q", payload)
	c.Envelope = envelope(group, nil)
	return inTenant(c, tenant)
}

// leaseAll leases every deliverable message of the queue "q", and returns the sorted payloads.
func (r *rig) leaseAll(perGroup uint32) (payloads []string) {
	got := r.do(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 100, MaxBytes: 1 << 20, PerGroup: perGroup})
	for _, d := range got.Deliveries {
		payloads = append(payloads, d.Payload)
	}
	slices.Sort(payloads)
	return payloads
}

func TestAGroupBelongsToItsTenant(t *testing.T) {
	for _, tt := range []struct {
		limit, perGroup uint32
		want            []string
	}{
		{0, 1, []string{"1", "a1", "b1"}},
		{0, 3, []string{"1", "2", "3", "a1", "a2", "a3", "b1", "b2", "b3"}},
		{2, 3, []string{"1", "2", "a1", "a2", "b1", "b2"}},
	} {
		r := tenantRig(t, tt.limit)
		for _, number := range []string{"1", "2", "3"} {
			for _, tenant := range []string{"", "a", "b"} {
				r.ok(sendIn(tenant, "g", tenant+number))
			}
		}
		if s := r.stats("q"); s.Groups != 3 || s.ReadyGroups != 3 || s.Tenants != 2 {
			t.Errorf("the stats are %+v", s)
		}
		if got := r.leaseAll(tt.perGroup); !slices.Equal(got, tt.want) {
			t.Errorf("with the limit %d and runs of %d, the receive got %q, want %q", tt.limit, tt.perGroup, got, tt.want)
		}
	}
}

func TestCoalescingStaysWithinATenant(t *testing.T) {
	for _, kind := range []fsm.Coalescing{fsm.Throttle, fsm.Debounce} {
		r := newCoalescingRig(t, kind)
		for _, number := range []string{"1", "2"} {
			for _, tenant := range []string{"", "a", "b"} {
				r.ok(sendIn(tenant, "g", tenant+number))
			}
		}
		if got, want := r.leaseAll(1), []string{"2", "a2", "b2"}; !slices.Equal(got, want) {
			t.Errorf("%v: the receive got %q, want %q", kind, got, want)
		}
	}
}

func TestAPurgeOfATenantCoversItsGroups(t *testing.T) {
	for _, kind := range []fsm.Coalescing{0, fsm.Throttle, fsm.Debounce} {
		for _, scansFirst := range []bool{false, true} {
			r := newCoalescingRig(t, kind)
			r.ok(sendIn("gone", "running", "leased"))
			running := r.ok(recv("q"))
			for _, tenant := range []string{"gone", "other", ""} {
				for range 2 {
					r.ok(sendIn(tenant, "running", tenant))
					r.ok(inTenant(delayedEdit("delayed", tenant, 5), tenant))
				}
			}
			r.ok(purgeOf("gone"))
			r.ok(inTenant(delayedEdit("delayed", "later", 5), "gone"))
			if scansFirst {
				r.work(100)
			}
			r.do(withLease(fsm.OpRelease, running))
			r.nowMs += 5_000

			want := []string{"", "", "later", "other", "other"}
			if kind == 0 {
				want = []string{"", "", "", "", "later", "other", "other", "other", "other"}
			}
			if got := r.leaseAll(10); !slices.Equal(got, want) {
				t.Errorf("coalescing %q, scan first %t: the receive got %q, want %q", kind, scansFirst, got, want)
			}
			r.work(100)
			if left := r.stats("q").Total; left != uint64(len(want)) {
				t.Errorf("coalescing %q, scan first %t: %d messages are left, want %d", kind, scansFirst, left, len(want))
			}
		}
	}
}

func TestAStarvingGroupIsReportedWithItsTenant(t *testing.T) {
	r := newCoalescingRig(t, fsm.Debounce)
	for range 100 {
		r.ok(inTenant(delayedEdit("busy", "", 2), "acme"))
		r.nowMs += 1000
	}
	r.throughSnapshot()
	if got := r.stats("q").Starving; got.Tenant != "acme" || got.Group != "busy" {
		t.Errorf("the queue reports %+v", got)
	}
}

func TestATenantWithAGroupWaitsForAdoption(t *testing.T) {
	r := tenantRigAt(t, 33, 0)
	r.want(fsm.CodeInvalidCommand, sendIn("acme", "g", ""))
	r.ok(fsm.AdoptRules(fsm.TenantGroups, false))
	r.ok(sendIn("acme", "g", ""))
}

func TestAMalformedLabelIsRefused(t *testing.T) {
	r := tenantRig(t, 0)
	for label, want := range map[string]fsm.Code{
		" a g": fsm.CodeOK, " a ": fsm.CodeInvalidCommand, "  g": fsm.CodeInvalidCommand, " a g h": fsm.CodeInvalidCommand,
	} {
		encoded := slices.Concat([]byte{byte(len(label) + 2), byte(len(label))}, []byte(label), []byte{0})
		c := send("q", "")
		if err := c.Envelope.UnmarshalText(base64.RawURLEncoding.AppendEncode(nil, encoded)); err != nil {
			t.Fatal(err)
		}
		r.want(want, c)
	}
}

// A shorter retention makes a head expire at a time before its tenant's latest grant.
func TestABackdatedExpiryGivesATenantNoEarlierTurn(t *testing.T) {
	r := tenantRig(t, 0)
	r.patch("q", fsm.FieldRetention, fsm.Settings{RetentionSeconds: 600})
	r.ok(sendIn("acme", "g", "expires"))
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	r.nowMs += 50_000
	r.ok(sendIn("acme", "g", "follows"))
	r.nowMs += 30_000
	r.ok(sendIn("acme", "", "granted"))
	r.ok(recv("q"))
	r.patch("q", fsm.FieldRetention, fsm.Settings{RetentionSeconds: 60})
	if got := r.stats("q").QuietSinceMs; got != r.nowMs {
		t.Errorf("the tenant has waited since %d ms before its latest grant", r.nowMs-got)
	}
}

// crowd is a queue with one large tenant and many small ones, which consumers with equal jobs work off.
type crowd struct {
	*rig
	grouped bool
	turns   int
	sent    map[[2]string]int // by tenant and group
	acked   map[[2]string]int
	since   map[string]int // the turn at which each small tenant's waiting message was sent
	waits   []int          // of the small tenants' messages, in turns
}

const (
	crowdMessages = 100_000
	crowdGroups   = 5_000
	smallTenants  = 500
)

// add sends a message whose payload is its position in its group.
func (c *crowd) add(tenant, group string) {
	key := [2]string{tenant, group}
	if !c.grouped {
		group = ""
	}
	c.ok(sendIn(tenant, group, strconv.Itoa(c.sent[key])))
	c.sent[key]++
}

func (c *crowd) lease() (fsm.Result, bool) {
	got := c.do(recv("q"))
	if got.Code != fsm.CodeOK {
		return got, false
	}
	tenant := got.Envelope.Tenant()
	if tenant != "large" {
		c.waits = append(c.waits, c.turns-c.since[tenant])
	}
	c.turns++
	key := [2]string{tenant, got.Envelope.Group()}
	if c.grouped && got.Payload != strconv.Itoa(c.acked[key]) {
		c.t.Fatalf("the group %q delivered its message %s after %d acks", key, got.Payload, c.acked[key])
	}
	return got, true
}

// waitsInCrowd returns how many turns each message of a small tenant waited, in the order of delivery. Every
// small tenant sends a message after each 10,000 of the large one's have been acked, to a group whose name the
// large one also uses.
func waitsInCrowd(t *testing.T, grouped bool, consumers int) []int {
	c := &crowd{rig: tenantRig(t, 0), grouped: grouped, sent: map[[2]string]int{}, acked: map[[2]string]int{}, since: map[string]int{}}
	c.patch("q", fsm.FieldRetention, fsm.Settings{})
	random := rand.New(rand.NewPCG(1, 2))
	for range crowdMessages {
		c.add("large", strconv.Itoa(random.IntN(crowdGroups)))
	}
	var running []fsm.Result
	for done, rounds := 0, 0; done < crowdMessages; {
		if done >= rounds*10_000 {
			rounds++
			for i := range smallTenants {
				c.add(tenantNumber(i), "7")
				c.since[tenantNumber(i)] = c.turns
			}
		}
		for len(running) < consumers {
			got, leased := c.lease()
			if !leased {
				break
			}
			running = append(running, got)
		}
		if len(running) == 0 {
			t.Fatalf("nothing is deliverable after %d of the large tenant's messages", done)
		}
		c.nowMs += 5
		job := running[0]
		running = running[1:]
		c.ok(withLease(fsm.OpAck, job))
		c.acked[[2]string{job.Envelope.Tenant(), job.Envelope.Group()}]++
		if job.Envelope.Tenant() == "large" {
			done++
		}
	}
	return c.waits
}

func TestALargeTenantsGroupsDelayNoSmallTenant(t *testing.T) {
	for _, consumers := range []int{1, 16} {
		with, without := waitsInCrowd(t, true, consumers), waitsInCrowd(t, false, consumers)
		if len(with) != 10*smallTenants || len(without) != len(with) {
			t.Fatalf("the small tenants got %d messages with groups, and %d without", len(with), len(without))
		}
		for i := range with {
			if with[i] > without[i] {
				t.Fatalf("%d consumers: small job %d waited %d turns with groups, and %d without", consumers, i, with[i], without[i])
			}
		}
		slices.Sort(with)
		slices.Sort(without)
		t.Logf("%d consumers: the median and the longest wait are %d and %d turns with groups, and %d and %d without",
			consumers, with[len(with)/2], slices.Max(with), without[len(without)/2], slices.Max(without))
	}
}
