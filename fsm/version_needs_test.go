package fsm_test

import (
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// cargo is an optional field or setting that a command can carry, with the log version that introduced it.
type cargo struct {
	field string // the name of a field of Command or JobOrder
	since fsm.Version
	ops   []fsm.Op
	add   func(*fsm.Command)
}

func everyCargo() []cargo {
	sends := []fsm.Op{fsm.OpSend, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend}
	receives := []fsm.Op{fsm.OpReceive, fsm.OpReceiveMany}
	settlements := []fsm.Op{fsm.OpAck, fsm.OpNack, fsm.OpRelease, fsm.OpFail, fsm.OpDiscard, fsm.OpAckAndSend}
	jobs := []fsm.Op{fsm.OpOpenJob}
	setting := func(since fsm.Version, field fsm.Field, set func(*fsm.Settings)) cargo {
		return cargo{"Patch", since, []fsm.Op{fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpUpdateThisQueue, fsm.OpAdoptRules}, func(c *fsm.Command) {
			c.Patch.Set |= field
			set(&c.Patch.To)
		}}
	}
	return []cargo{
		{"Trace", 26, sends, func(c *fsm.Command) { c.Trace = aTrace(1) }},
		{"Since", 26, []fsm.Op{fsm.OpPutDocument}, func(c *fsm.Command) { c.Since = max(c.Since, 26) }},
		{"Since", 27, []fsm.Op{fsm.OpPutDocument}, func(c *fsm.Command) { c.Since = 27 }},
		{"Kind", 28, []fsm.Op{fsm.OpPutDocument, fsm.OpDeleteDocument}, func(c *fsm.Command) { c.Kind = fsm.KeyStoresDocument }},
		{"Kind", 29, []fsm.Op{fsm.OpPutDocument, fsm.OpDeleteDocument}, func(c *fsm.Command) { c.Kind = fsm.ScheduleDocument }},
		{"Rules", 27, []fsm.Op{fsm.OpAdoptRules}, func(c *fsm.Command) { c.Rules = 27 }},
		setting(0, fsm.FieldDedupWindow, func(s *fsm.Settings) { s.DedupWindowSeconds = 604_800 }),
		setting(0, fsm.FieldRecvRateLimit, func(*fsm.Settings) {}),
		setting(26, fsm.FieldLeaseTimeout, func(s *fsm.Settings) { s.LeaseTimeoutSeconds = 43_201 }),
		setting(26, fsm.FieldMaxRetries, func(s *fsm.Settings) { s.MaxRetries = 1_001 }),
		setting(26, fsm.FieldRetention, func(s *fsm.Settings) { s.RetentionSeconds = 1_209_601 }),
		setting(26, fsm.FieldPaused, func(*fsm.Settings) {}),
		setting(27, fsm.FieldRetryBackoff, func(*fsm.Settings) {}),
		setting(27, fsm.FieldDeadLetterQueue, func(*fsm.Settings) {}),
		setting(27, fsm.FieldUnlimitedRetries, func(*fsm.Settings) {}),
		setting(28, fsm.FieldDeadLetterExpired, func(*fsm.Settings) {}),
		setting(28, fsm.FieldTenantConcurrency, func(*fsm.Settings) {}),
		setting(34, fsm.FieldRetention, func(s *fsm.Settings) { s.RetentionSeconds = 0 }),
		setting(30, fsm.FieldCoalesce, func(*fsm.Settings) {}),
		{"Envelope", 27, sends, func(c *fsm.Command) { c.Envelope = fullEnvelope }},
		{"Envelope", 28, sends, func(c *fsm.Command) { *c = withTenant(*c, "acme") }},
		{"Envelope", 34, sends, func(c *fsm.Command) { c.Envelope = fullEnvelope; *c = inTenant(*c, "acme") }},
		{"Tenant", 28, jobs, func(c *fsm.Command) { c.Tenant = "acme" }},
		{"Range", 28, jobs, func(c *fsm.Command) { c.Range = fsm.IDRange{Queue: 1, First: 2, Last: 3} }},
		{"Reason", 27, []fsm.Op{fsm.OpNack, fsm.OpFail}, func(c *fsm.Command) { c.Reason = "why" }},
		{"ReceiveKey", 27, receives, func(c *fsm.Command) { c.ReceiveKey = aKey() }},
		{"PerGroup", 27, []fsm.Op{fsm.OpReceiveMany}, func(c *fsm.Command) { c.PerGroup = 2 }},
		{"HasLease", 27, append(receives, fsm.OpRenew), func(c *fsm.Command) { c.HasLease = true }},
		{"HasDelay", 27, []fsm.Op{fsm.OpNack}, func(c *fsm.Command) { c.HasDelay = true }},
		{"Repeatable", 27, settlements, func(c *fsm.Command) { c.Repeatable = true }},
		{"RestartRetention", 27, []fsm.Op{fsm.OpRecover, fsm.OpOpenJob}, func(c *fsm.Command) { c.RestartRetention = true }},
		{"SettledAs", 27, []fsm.Op{fsm.OpSettleClaim}, func(c *fsm.Command) { c.SettledAs = bob }},
		{"Late", 27, []fsm.Op{fsm.OpAck}, func(c *fsm.Command) { c.Late = true }},
		{"NoFailedState", 28, []fsm.Op{fsm.OpReceiveMany, fsm.OpRenew}, func(c *fsm.Command) { c.NoFailedState = true }},
		{"Attempt", 27, []fsm.Op{fsm.OpSend}, func(c *fsm.Command) { c.Keyed, c.Attempt = true, 1 }},
		{"Metadata", 27, []fsm.Op{fsm.OpCreateQueue, fsm.OpUpdateThisQueue}, func(c *fsm.Command) { c.Metadata = &fsm.Metadata{} }},
		{"Topic", 28, append(sends, fsm.OpSendInOrder), func(c *fsm.Command) { c.Topic = "events" }},
		{"Subscription", 29, []fsm.Op{fsm.OpSubscribe}, func(c *fsm.Command) { c.Subscription = &fsm.Subscription{Unordered: true} }},
		{"Subscription", 29, []fsm.Op{fsm.OpSubscribe}, func(c *fsm.Command) { c.Subscription = &fsm.Subscription{DeadLetterQueue: "dead"} }},
		{"Since", 29, []fsm.Op{fsm.OpSubscribe}, func(c *fsm.Command) { c.Since = 29 }},
		{"AnyQueue", 29, []fsm.Op{fsm.OpSubscribe}, func(c *fsm.Command) { c.AnyQueue = true }},
		{"Subscribers", 29, []fsm.Op{fsm.OpCreateTopic}, func(c *fsm.Command) { c.Subscribers = &fsm.Subscribers{{}} }},
		{"saved", 29, sends, func(c *fsm.Command) { c.Payload = repetitive; *c = *c.Compressed() }},
		{"KeepRetention", 30, []fsm.Op{fsm.OpRelease}, func(c *fsm.Command) { c.KeepRetention, c.Reason = true, "why" }},
		{"StoresVersion", 30, []fsm.Op{fsm.OpClaimAndSend}, func(c *fsm.Command) { c.StoresVersion = 300 }},
		{"Scope", 31, []fsm.Op{fsm.OpSend}, func(c *fsm.Command) { c.Keyed, c.Attempt, c.Scope = true, 0, &fsm.KeyScope{OtherKey: aKey()} }},
		{"Kind", 35, []fsm.Op{fsm.OpPutDocument, fsm.OpDeleteDocument}, func(c *fsm.Command) { c.Kind = fsm.DeclarationsDocument }},
		{"Guard", 35, []fsm.Op{fsm.OpReceive, fsm.OpReceiveMany, fsm.OpRenew}, func(c *fsm.Command) { c.Guard = true }},
		{"HasResult", 35, []fsm.Op{fsm.OpAck, fsm.OpAckMany}, func(c *fsm.Command) { c.HasResult = true }},
		setting(35, fsm.FieldResultRetention, func(*fsm.Settings) {}),
		{"Call", 34, []fsm.Op{fsm.OpSend, fsm.OpSendMany}, func(c *fsm.Command) { c.Call = &fsm.Call{} }},
		{"WaitedMs", 31, receives, func(c *fsm.Command) { c.WaitedMs = 1 }},
		{"AddressHash", 31, receives, func(c *fsm.Command) { c.AddressHash = 1 }},
		{"MayAbandon", 31, receives, func(c *fsm.Command) { c.MayAbandon = true }},
		{"DeliverAtMs", 31, sends, func(c *fsm.Command) { c.DeliverAtMs = startMs }},
		{"Priority", 31, sends, func(c *fsm.Command) { c.Priority = 1 }},
		{"RunNow", 31, []fsm.Op{fsm.OpRecover}, func(c *fsm.Command) { c.RunNow, c.DelaySeconds, c.RestartRetention = true, 0, false }},
		{"IncludeLater", 31, jobs, func(c *fsm.Command) { c.IncludeLater = true }},
		{"Slots", 34, []fsm.Op{fsm.OpReceiveMany}, func(c *fsm.Command) { c.Slots = 1 }},
		{"KeepPlace", 34, []fsm.Op{fsm.OpRelease}, func(c *fsm.Command) { c.KeepPlace = true }},
		{"Quotas", 34, []fsm.Op{fsm.OpSetQuotas, fsm.OpCreateSpool, fsm.OpUpdateSpool}, func(c *fsm.Command) { c.Quotas.MaxSchedules = 1 }},
		{"ByReason", 34, jobs, func(c *fsm.Command) { c.ByReason.Text = "why" }},
		{"Permit", 31, slices.Concat(sends, receives, settlements, jobs), func(c *fsm.Command) { c.Permit = fsm.PermitOf(fsm.APIKeyDocument, "k", 1) }},
		{"ToOrigin", 27, jobs, func(c *fsm.Command) { c.ToOrigin = true }},
		{"PerSecond", 27, jobs, func(c *fsm.Command) { c.PerSecond = 1 }},
		{"AsOf", 27, jobs, func(c *fsm.Command) { c.AsOf.Changes = 1 }},
		{"Ordered", 27, []fsm.Op{fsm.OpSendInOrder}, func(c *fsm.Command) {
			c.Ordered = &fsm.OrderedSends{Sends: []fsm.Command{{Op: fsm.OpSend, Trace: aTrace(1)}}}
		}},
	}
}

// TestNeedsIsTheMaximum combines every operation with the optional fields that it can carry, and expects
// Needs to return the highest of their versions. A lower result would let a command reach nodes that do
// not understand it, so the nodes would diverge during an upgrade.
func TestNeedsIsTheMaximum(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		for op := fsm.OpInit; op <= fsm.LastOp; op++ {
			c, want := fsm.Command{Op: op, Token: fsm.Token{Sort: fsm.Lease}, JobOrder: &fsm.JobOrder{}}, fsm.Version(op)
			switch {
			case op >= fsm.OpReport:
				want = 35
			case op >= fsm.OpCreateTopic:
				want = 28
			case op >= fsm.OpSendInOrder:
				want = 27
			case op >= fsm.OpAdoptRules:
				want = 26
			}
			for _, x := range everyCargo() {
				if slices.Contains(x.ops, op) && seldom(t, x.field, 3) {
					x.add(&c)
					want = max(want, x.since)
				}
			}
			if got := c.Needs(); got != want {
				t.Fatalf("%s needs version %d, want %d", show(c), got, want)
			}
		}
	})
}

// Each optional field is tried alone, so that no later one hides a wrong version.
func TestEachCargoNeedsItsVersionAlsoInABundle(t *testing.T) {
	var bundled []string
	for _, x := range everyCargo() {
		for _, op := range x.ops {
			c := fsm.Command{Op: op, Token: fsm.Token{Sort: fsm.Lease}, JobOrder: &fsm.JobOrder{}}
			want := max(c.Needs(), x.since)
			if x.add(&c); c.Needs() != want {
				t.Errorf("command %d with %s needs version %d, want %d", op, x.field, c.Needs(), want)
			}
			if x.field == "Permit" {
				continue // A bundle does not encode the permits of its commands.
			}
			if bundle, ok := fsm.Bundled([]fsm.Command{c, c}, fsm.MaxPayloadBytes); ok {
				if bundled = append(bundled, x.field); bundle.Needs() < want {
					t.Errorf("a bundle hides that %s needs version %d", x.field, want)
				}
			}
		}
	}
	if want := []string{"Trace", "Repeatable", "Late", "HasResult"}; !slices.Equal(bundled, want) {
		t.Errorf("the fields %v were bundled, want %v", bundled, want)
	}
}

// TestEveryLaterFieldIsCargo fails if a new command field or queue setting is missing from everyCargo,
// which lists the optional fields and settings with the log version that introduced each.
func TestEveryLaterFieldIsCargo(t *testing.T) {
	// These fields need no version of their own. Each was introduced together with the operations that use it,
	// or has an effect only together with another field.
	known := []string{
		"Op", "Drain", "Keyed", "Suspended", "QuotaFields", "Kind", "AtMs", "DelaySeconds", "Count", "MaxBytes", "WindowSeconds", "LapseMs",
		"MaxKeys", "Version", "Name", "Owner", "Source", "Generation", "After", "Offset", "JobOrder", "Spool", "Queue", "Token", "Key", "Payload",
		"UID", "Quotas", "Secret", "ClusterID", "Action", "State", "To", "Expected", "LeaseSeconds", "Route", "TopicPatch",
		"Bundle", "CallItem",
	}
	all := fsm.Command{JobOrder: &fsm.JobOrder{}}
	for _, x := range everyCargo() {
		known = append(known, x.field)
		x.add(&all)
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[fsm.Command]()) {
		if !slices.Contains(known, field.Name) {
			t.Errorf("everyCargo lacks the field %s", field.Name)
		}
	}
	if want := fsm.Field(1)<<reflect.TypeFor[fsm.Settings]().NumField() - 1; all.Patch.Set != want {
		t.Errorf("everyCargo has the settings %b, want %b", all.Patch.Set, want)
	}
}

// A cluster at log version 26 rejects the commands that need log version [fsm.DeliveryOptions], and
// changes nothing.
func TestDeliveryOptionsWaitForAdoption(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(26, false))
	r.create("wide", nil)
	r.create("jobs", nil)
	before := r.m.Hash()
	for _, named := range deliveryCommands() {
		if named.c.Op == fsm.OpAdoptRules || named.c.Op == fsm.OpClaim {
			continue // These commands only prepare the state for the others.
		}
		if got := r.do(named.c); got.Code != fsm.CodeInvalidCommand || r.m.Hash() != before {
			t.Errorf("%s: code %d", named.name, got.Code)
		}
	}
}
