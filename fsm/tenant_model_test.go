package fsm_test

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// withTenant returns the command with a tenant in place of any group.
func withTenant(c fsm.Command, name string) fsm.Command {
	e, err := envelope("", c.Envelope.Attributes()).WithProtocolData(c.Envelope.ProtocolData()).WithTenant(name)
	if err != nil {
		panic(err)
	}
	c.Envelope = e
	return c
}

// inTenant returns the command with a tenant in addition to any group.
func inTenant(c fsm.Command, name string) fsm.Command {
	e, err := c.Envelope.WithTenant(name)
	if err != nil {
		panic(err)
	}
	c.Envelope = e
	return c
}

func limitTenants(queue string, limit uint32) fsm.Command {
	return fsm.Command{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: queue, Patch: fsm.Patch{
		Set: fsm.FieldTenantConcurrency, To: fsm.Settings{TenantConcurrency: limit},
	}}
}

// tenantCommand draws a command like deliveryCommand, but gives most messages a tenant.
func (a *author) tenantCommand(t *rapid.T) fsm.Command {
	if seldom(t, "change the limit", 20) {
		return limitTenants(oneOf(t, "queue", "a", "a", "b"), oneOf[uint32](t, "limit", 1, 2, 0, 3, fsm.MaxTenantConcurrency, fsm.MaxTenantConcurrency+1))
	}
	name := func(c fsm.Command) fsm.Command {
		tenant := oneOf(t, "tenant", "x", "y", "", "x", "g", "")
		mayKeepGroup := a.preview.Rules() >= fsm.TenantGroups || seldom(t, "group too early", 20)
		if tenant == "" || mayKeepGroup && !seldom(t, "no group", 4) {
			return inTenant(c, tenant)
		}
		return withTenant(c, tenant)
	}
	c := a.deliveryCommand(t)
	switch c.Op {
	case fsm.OpSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend:
		c = name(c)
	case fsm.OpAckAndSend:
		// Do not add a tenant to a command that repeats an earlier ack-and-send, because the machine would then no
		// longer recognize it as a repeat.
		if !slices.Contains(a.settled, c) {
			c = name(c)
		}
	case fsm.OpSendInOrder:
		for i, send := range c.Sends() {
			c.Ordered.Sends[i] = name(send)
		}
	case fsm.OpOpenJob:
		c.Tenant = oneOf(t, "tenant", "x", "", "y", "x", "g", "nobody", "no spaces")
	}
	return c
}

// tenantSetup returns the commands that give the queue "a" a lease limit per tenant and a backlog. Apply
// them after the commands from deliverySetup.
func tenantSetup(t *rapid.T) []fsm.Command {
	cs := []fsm.Command{fsm.AdoptRules(fsm.Tenants, false), limitTenants("a", oneOf[uint32](t, "limit", 0, 1, 2))}
	for range rapid.IntRange(0, 8).Draw(t, "backlog") {
		send := aSend(t, fsm.Command{Spool: fsm.DefaultSpool, Queue: "a"})
		cs = append(cs, withTenant(send, oneOf(t, "tenant", "x", "y", "", "x")))
	}
	return cs
}

func tenantListings() (queries []fsm.Query) {
	for _, q := range []fsm.Query{
		{Queue: "a", Limit: 1000}, {Queue: "b", Limit: 1000}, {Queue: "missing", Limit: 1},
		{Queue: "a", Limit: 1, After: "g"}, {Queue: "a", Limit: 1, After: "x"}, {Queue: "a", Limit: 1, Name: "y"},
		{Queue: "a", Limit: 1, Largest: true}, {Queue: "a", Limit: 3, Largest: true, After: "x"},
	} {
		q.Kind, q.Spool = fsm.QueryTenants, fsm.DefaultSpool
		queries = append(queries, q)
	}
	for _, tenant := range []string{"x", "y"} {
		queries = append(queries, fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "a", Tenant: tenant, AfterMessage: 1, Limit: 2})
		queries = append(queries, fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "a", Tenant: tenant, Group: "g", Limit: 3})
	}
	return queries
}

// TestTenantsAreLikeTheModel starts on a log version that must reject tenants, and then upgrades. Messages
// that were sent before the upgrade must then belong to the unnamed tenant, which owns all messages
// without a tenant.
func TestTenantsAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		r.author.tenants, r.author.adapter = true, oneOf(t, "adapter", false, false, true)
		r.apply(t, fsm.Batch{Commands: deliverySetup(t)})
		for range rapid.IntRange(0, 2).Draw(t, "batches before") {
			r.batch(t)
		}
		r.apply(t, fsm.Batch{Commands: tenantSetup(t)})
		for _, rules := range []fsm.Version{fsm.Tenants, fsm.FairShares, fsm.SpareSlots, fsm.LastVersion} {
			r.apply(t, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(rules, false)}})
			for range rapid.IntRange(2, 8).Draw(t, "batches") {
				r.batch(t)
			}
			r.restart(t)
			r.image(t)
			r.check(t)
		}
		r.end(t)
	})
}

// tenantGroupSetup returns the commands that give the queue "a" a backlog in the groups of several tenants.
func tenantGroupSetup(t *rapid.T) []fsm.Command {
	cs := []fsm.Command{fsm.AdoptRules(fsm.LastVersion, false)}
	for range rapid.IntRange(2, 12).Draw(t, "grouped backlog") {
		send := aSend(t, fsm.Command{Spool: fsm.DefaultSpool, Queue: "a"})
		send.Envelope = envelope(oneOf(t, "group", "g", "h", "g", ""), nil)
		cs = append(cs, inTenant(send, oneOf(t, "tenant", "x", "y", "", "x")))
	}
	return cs
}

func TestTenantsWithGroupsAreLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		r.author.tenants = true
		r.author.adapter = oneOf(t, "adapter", false, false, true)
		r.apply(t, fsm.Batch{Commands: slices.Concat(deliverySetup(t), tenantSetup(t), tenantGroupSetup(t))})
		for range 3 {
			for range rapid.IntRange(4, 12).Draw(t, "batches") {
				r.batch(t)
			}
			r.restart(t)
			r.image(t)
			r.check(t)
		}
		r.end(t)
	})
}

// TestManyTenantsAreLikeTheModel stores so many messages that the machine's containers must split their
// chunks and tree leaves. The model is slow at that size, so the test runs only a few seeded cases instead
// of a full property test.
func TestManyTenantsAreLikeTheModel(t *testing.T) {
	for seed, tenants := range []int{3, 200} {
		rapid.Custom(func(t *rapid.T) bool {
			r := newTrial(t)
			r.apply(t, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(fsm.LastVersion, false), limitTenants("a", 50)}})
			for round := range 3 {
				b := fsm.Batch{NowMs: r.model.NowMs() + 3_000}
				for i := range 200 {
					send := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "a", DelaySeconds: uint32(i % 5 / 4)}
					tenant := strconv.Itoa((i*7 + round) % tenants)
					if i%4 == 0 {
						send.Envelope = envelope(strconv.Itoa(i%11), nil)
					}
					if i%20 == 0 { // The columns of grouped messages then have some with a tenant and some without.
						tenant = ""
					}
					b.Commands = append(b.Commands, inTenant(send, tenant))
				}
				b.Commands = append(b.Commands, fsm.Command{Op: fsm.OpReceiveMany, Spool: fsm.DefaultSpool, Queue: "a", Count: 140, MaxBytes: 1 << 20})
				r.image(t)
				r.apply(t, b)
				r.restart(t)
			}
			for _, s := range r.subjects {
				compareReads(t, s.name, readModel(r.model, listings(page(t))), s.m.ImageAt(r.model.NowMs()).Read)
			}
			for len(r.images) > 0 {
				r.readImage(t)
			}
			return true
		}).Example(seed)
	}
}

// The rest of this file extends the [auditor], which checks invariants after each command, with the rules
// in TENANTS.md.

func (a *auditor) requireRule(rule int, holds bool, format string, args ...any) {
	if !holds {
		a.Helper()
		a.Fatalf("tenant rule %d: "+format, append([]any{rule}, args...)...)
	}
}

// loads counts the leases of each tenant in a queue.
func (v view) loads(queue string) map[string]uint32 {
	loads := map[string]uint32{}
	for _, x := range v.messages {
		if x.queue == queue && x.State == fsm.StatePending {
			loads[x.content.envelope.Tenant()]++
		}
	}
	return loads
}

// grantable reports whether x is visible, its group does not block it, and its tenant is below the lease
// limit.
func (v view) grantable(x seenMessage) bool {
	limit := v.queues[x.queue].Settings.TenantConcurrency
	return x.State == fsm.StateVisible && len(v.predecessors(x)) == 0 && (limit == 0 || v.loads(x.queue)[x.content.envelope.Tenant()] < limit)
}

// auditTurns checks, one delivery at a time, that a receive obeyed the tenants' lease limit. It also
// checks that the receive served each tenant's messages by priority, and a named tenant's ungrouped ones then in the
// order in which they became visible. Before [fsm.FairShares], a tenant with the fewest leases must come first.
func (a *auditor) auditTurns(v view, c *fsm.Command, r *fsm.Result) {
	settings := v.queues[c.Queue].Settings
	v.messages = maps.Clone(v.messages)
	for id, x := range v.messages {
		if now := a.view.messages[id]; x.Retries > 0 && now.State == fsm.StateDelayed && now.Moves == x.Moves {
			v.messages[id] = now // The receive may have postponed it as a suspect.
		}
	}
	for _, d := range r.Deliveries {
		x, tenant, loads := v.messages[d.ID], d.Envelope.Tenant(), v.loads(c.Queue)
		a.requireRule(2, settings.TenantConcurrency == 0 || loads[tenant] < settings.TenantConcurrency, "tenant %q got %v beyond its limit", tenant, d.ID)
		for id, other := range v.messages {
			if other.queue != c.Queue || !v.grantable(other) || len(v.predecessors(x)) > 0 {
				continue
			}
			rival := other.content.envelope.Tenant()
			a.requireRule(1, a.machine.m.Rules() >= fsm.FairShares || loads[rival] >= loads[tenant], "tenant %q was served before %q, with the loads %v", tenant, rival, loads)
			inOrder := x.VisibleAtMs < other.VisibleAtMs || x.VisibleAtMs == other.VisibleAtMs && d.ID.Message <= id.Message
			a.requireRule(4, rival != tenant || x.Priority >= other.Priority, "message %v overtook the more urgent %v", d.ID, id)
			hasGroup := d.Envelope.Group() != "" || other.content.envelope.Group() != "" // A listing lacks the time at which a head became ready.
			a.requireRule(4, tenant == "" || hasGroup || rival != tenant || x.Priority > other.Priority || inOrder, "message %v overtook %v", d.ID, id)
		}
		x.State = fsm.StatePending
		v.messages[d.ID] = x
	}
	foundNothing := r.Code == fsm.CodeEmpty && !settings.Paused && !fsm.ReceiveRanOutOfWork(a.machine.m)
	for id, x := range v.messages {
		a.requireRule(3, !foundNothing || x.queue != c.Queue || !v.grantable(x), "an empty receive left %v", id)
	}
}

// auditTenants checks the tenant listings. It also checks that no command raises a tenant's number of
// leases above the limit.
func (a *auditor) auditTenants(before, after view) {
	image := a.machine.m.ImageAt(after.atMs)
	for name, q := range after.queues {
		limit, was := q.Settings.TenantConcurrency, before.loads(name)
		for tenant, load := range after.loads(name) {
			a.requireRule(2, limit == 0 || load <= max(limit, was[tenant]), "tenant %q went from %d to %d leases", tenant, was[tenant], load)
		}
		listed, scanned := map[string][3]uint64{}, map[string][3]uint64{}
		for _, x := range image.Read(fsm.Query{Kind: fsm.QueryTenants, Spool: fsm.DefaultSpool, Queue: name, Limit: 1000}).Tenants {
			listed[x.Name] = [3]uint64{x.Waiting, x.Pending, x.Failed}
		}
		for id, x := range after.messages {
			if tenant := x.content.envelope.Tenant(); x.queue == name && tenant != "" {
				_, known := listed[tenant]
				a.requireRule(8, known, "message %v has lost its tenant %q", id, tenant)
				counts := scanned[tenant]
				counts[max(x.State, fsm.StateVisible)-fsm.StateVisible]++
				scanned[tenant] = counts
			}
		}
		a.requireRule(7, maps.Equal(listed, scanned), "queue %s lists the tenants %v, but has %v", name, listed, scanned)
	}
}

func TestTenantRules(t *testing.T) { fsm.CheckProperty(t, func(t *rapid.T) { audit(t, true, 0) }) }
