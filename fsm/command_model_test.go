package fsm_test

import (
	"fmt"
	"slices"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// The generators draw from few and small values, so that commands interact. There are few
// queues and keys, windows and leases last seconds, and retention lasts a minute.

var (
	queueNames = []string{"a", "b", "c:1"}
	keys       = []fsm.Fingerprint{fsm.FingerprintOf("k1"), fsm.FingerprintOf("k2"), fsm.FingerprintOf("k3")}
)

// oneOf draws one of the values. A value that is given twice is drawn twice as often.
func oneOf[T any](t *rapid.T, label string, values ...T) T {
	return rapid.SampledFrom(values).Draw(t, label)
}

// seldom returns true with a probability of 1 in n.
func seldom(t *rapid.T, label string, n int) bool {
	return rapid.IntRange(0, n-1).Draw(t, label) == n-1
}

// author draws commands that are meaningful in the state to which they are applied. It previews
// them on a copy of the model.
type author struct {
	preview *model.Model
	seen    []fsm.Token // earlier tokens, mostly stale
	uids    []string    // the uids of existing and deleted queues

	settled  []fsm.Command // earlier successful commands, such as acks, that had Repeatable set and may be issued again
	points   []fsm.Point   // cutoffs from earlier reads; a job ignores messages that arrived after its cutoff (see [fsm.Point])
	delivery bool          // concentrate on the features of log version [fsm.DeliveryOptions]
	adapter  bool          // among those features, concentrate on the ones that protocol adapters such as SQS use
	topics   bool          // concentrate on topics
	routes   []fsm.Route   // the results of evaluating a topic's filters for earlier publishes
	tenants  bool          // concentrate on tenants
	results  bool          // concentrate on finished messages
	inCalls  bool          // concentrate on the calls of sends
	calls    []*fsm.Call   // earlier calls, which may be repeated
}

// batch draws a batch at nowMs.
func (a *author) batch(t *rapid.T, nowMs int64) fsm.Batch {
	b := fsm.Batch{NowMs: nowMs}
	n := rapid.IntRange(0, 8).Draw(t, "commands")
	for range n {
		c := a.command(t)
		adopted := a.preview.Read(fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool}).Rules
		if adopted >= fsm.Permits && seldom(t, "permit", 12) {
			c.Permit = a.permit(t)
		}
		if adopted >= fsm.KeyScopes && c.Op == fsm.OpSend && c.Keyed && c.Attempt == 0 && seldom(t, "scope", 2) {
			c.Scope = &fsm.KeyScope{OtherKey: oneOf(t, "other key", keys...), Unmarked: seldom(t, "unmarked", 2), Revision: oneOf[uint64](t, "revision", 0, 0, 1)}
		}
		if a.inCalls || adopted >= fsm.Calls && seldom(t, "call", 4) {
			a.addCall(t, &c)
		}
		a.remember(c, a.preview.Apply(fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0])
		b.Commands = append(b.Commands, c)
	}
	return b
}

func (a *author) remember(c fsm.Command, r fsm.Result) {
	if c.Repeatable && r.Code == fsm.CodeOK {
		a.settled = append(a.settled, c)
	}
	for _, d := range r.Deliveries {
		a.seen = append(a.seen, fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves})
	}
	if r.Code != fsm.CodeOK || r.ID == (fsm.MessageID{}) {
		return
	}
	sort := fsm.Handle
	if c.Op == fsm.OpReceive {
		sort = fsm.Lease
	}
	a.seen = append(a.seen, fsm.Token{Sort: sort, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves})
}

func (a *author) command(t *rapid.T) fsm.Command {
	c := a.commandOfItsKind(t)
	if isRepeat := slices.Contains(a.settled, c); !isRepeat {
		a.addOrderOptions(t, &c)
	}
	if c.Op == fsm.OpReceiveMany && (a.preview.Rules() >= 34 || seldom(t, "slots too early", 20)) {
		c.Slots = oneOf[uint32](t, "slots", 0, 1, 0, 2, 1_001)
	}
	takesGuard := c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany || c.Op == fsm.OpRenew
	if takesGuard && (a.preview.Rules() >= 35 || seldom(t, "guard too early", 20)) {
		c.Guard = oneOf(t, "guard", false, true)
	}
	if c.Op == fsm.OpOpenJob && (a.preview.Rules() >= 34 || seldom(t, "reason too early", 20)) {
		c.ByReason = reasonFilter(t)
	}
	return c
}

// addOrderOptions may add the options of log version 31 that decide when a message is delivered. It seldom does
// so while they are invalid.
func (a *author) addOrderOptions(t *rapid.T, c *fsm.Command) {
	if a.preview.Rules() < 31 && !seldom(t, "order options too early", 20) {
		return
	}
	switch c.Op {
	case fsm.OpSendInOrder:
		for i := range c.Sends() {
			a.addOrderOptions(t, &c.Ordered.Sends[i])
		}
	case fsm.OpSend, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend:
		if seldom(t, "delivery time", 5) {
			c.DeliverAtMs = max(1, a.preview.NowMs()+oneOf[int64](t, "ahead", 1_500, -5_000, 0, 1, 70_000, 700_000, 400*dayMs))
		}
		if seldom(t, "priority", 3) {
			c.Priority = oneOf[uint8](t, "level", 1, 5, 9, 1, 5, 9, 2, 10)
		}
	case fsm.OpRecover:
		if c.RunNow = seldom(t, "run now", 2); c.RunNow && !seldom(t, "odd run", 10) {
			c.Token, c.DelaySeconds, c.RestartRetention = a.inState(t, fsm.Handle, oneOf(t, "state", fsm.StateDelayed, fsm.StateDelayed, fsm.AnyState)), 0, false
		}
	case fsm.OpOpenJob:
		if seldom(t, "end delays", 3) {
			c.JobOrder = &fsm.JobOrder{Action: fsm.ActionRecover, State: fsm.StateDelayed, Tenant: c.Tenant, AsOf: c.AsOf, Range: c.Range}
			c.IncludeLater, c.RestartRetention = oneOf(t, "include later", true, false), seldom(t, "odd restart", 20)
		} else {
			c.IncludeLater = seldom(t, "odd inclusion", 30)
		}
	}
}

func (a *author) commandOfItsKind(t *rapid.T) fsm.Command {
	if a.results {
		return a.resultCommand(t)
	}
	if a.topics {
		return a.topicCommand(t)
	}
	if a.tenants {
		return a.tenantCommand(t)
	}
	if a.delivery || seldom(t, "of delivery", 12) {
		return a.deliveryCommand(t)
	}
	c := a.plainCommand(t)
	if seldom(t, "options", 4) {
		addOptions(t, &c)
	}
	return c
}

// plainCommand draws a command without the options that log version [fsm.DeliveryOptions] added.
func (a *author) plainCommand(t *rapid.T) fsm.Command {
	c := fsm.Command{Spool: fsm.DefaultSpool}
	if seldom(t, "other spool", 8) {
		c.Spool = "other"
	}
	state := a.preview.Read(fsm.Query{Kind: fsm.QueryQueues, Spool: c.Spool, Limit: 1}).Code
	if state == fsm.CodeSpoolSuspended && oneOf(t, "resume", true, false) {
		c.Op = fsm.OpSetQuotas
		return c
	}
	if seldom(t, "adopt", 60) {
		return fsm.Command{Op: fsm.OpAdoptRules, Rules: oneOf(t, "rules", fsm.BaseVersion, 26, 28, fsm.LastVersion), Patch: patch(t)}
	}
	if seldom(t, "resume", 60) {
		return fsm.Command{Op: fsm.OpResume, AtMs: a.preview.NowMs() + oneOf[int64](t, "after", -1, 0, 1, 1_000, 10_000, 120_000)}
	}
	if seldom(t, "of spools", 40) || (state == fsm.CodeSpoolNotFound && !seldom(t, "no spool", 4)) {
		return a.spoolCommand(t, c)
	}
	if seldom(t, "of jobs", 10) {
		return a.jobCommand(t, c)
	}
	if seldom(t, "of channels", 4) {
		c.Op = a.channelOp(t)
		return a.channelCommand(t, c)
	}
	c.Op = a.op(t)
	switch c.Op {
	case fsm.OpInit:
		return fsm.Command{Op: fsm.OpInit, ClusterID: "another", Secret: fsm.Secret{9}}
	case fsm.OpSetQuotas:
		c.Quotas, c.Suspended = a.quotas(t), seldom(t, "suspend", 10)
		return c
	case fsm.OpCreateQueue, fsm.OpUpdateQueue:
		c.Patch = patch(t)
		if c.Op == fsm.OpUpdateQueue && oneOf(t, "of a uid", true, false) {
			c.Op, c.UID = fsm.OpUpdateThisQueue, a.uid(t)
		}
	case fsm.OpDeleteQueue:
		c.Drain = oneOf(t, "drain", true, true, false)
		c.UID = a.uid(t)
	case fsm.OpSend, fsm.OpAckAndSend:
		c.Payload = oneOf(t, "payload", "", "x", "yy", "zzz", repetitive)
		if oneOf(t, "keyed", true, true, false) {
			c.Keyed, c.Key = true, oneOf(t, "key", keys...)
		}
		c.Trace = traceContext(t)
	}
	switch c.Op {
	case fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpUpdateThisQueue, fsm.OpDeleteQueue, fsm.OpSend, fsm.OpReceive, fsm.OpReceiveMany, fsm.OpAckAndSend:
		c.Queue = queueName(t)
	}
	if c.Op == fsm.OpReceiveMany {
		c.Count, c.MaxBytes = oneOf[uint32](t, "count", 1, 2, 3, 1000), oneOf[uint32](t, "max bytes", 0, 1, 3, 6, fsm.MaxPayloadBytes)
		if seldom(t, "odd limit", 20) {
			c.Count, c.MaxBytes = oneOf[uint32](t, "odd count", 0, 1001), oneOf[uint32](t, "odd bytes", 0, fsm.MaxPayloadBytes+1)
		}
	}
	switch c.Op {
	case fsm.OpSend, fsm.OpAckAndSend, fsm.OpRelease, fsm.OpRecover:
		c.DelaySeconds = delay(t)
	}
	switch c.Op {
	case fsm.OpAck, fsm.OpNack, fsm.OpRelease, fsm.OpFail, fsm.OpDiscard, fsm.OpRenew, fsm.OpRecover, fsm.OpAckAndSend:
		c.Token = a.token(t, c.Op)
	}
	return c
}

// spoolCommand draws a command that changes a spool itself.
func (a *author) spoolCommand(t *rapid.T, c fsm.Command) fsm.Command {
	c.Op = oneOf(t, "spool op", fsm.OpCreateSpool, fsm.OpCreateSpool, fsm.OpUpdateSpool, fsm.OpDeleteSpool)
	if c.Op != fsm.OpDeleteSpool {
		c.Quotas, c.Suspended = a.quotas(t), seldom(t, "suspend", 10)
	}
	if c.Op == fsm.OpUpdateSpool {
		c.QuotaFields = fsm.QuotaField(rapid.IntRange(0, 64).Draw(t, "cap fields"))
	}
	if seldom(t, "odd name", 20) {
		c.Spool = oneOf(t, "odd", "", "no spaces")
	}
	return c
}

// op draws an operation. If the operation needs a message in a certain state and there is no such message,
// op usually picks an operation that produces one instead.
func (a *author) op(t *rapid.T) fsm.Op {
	op := oneOf(t, "op",
		fsm.OpSend, fsm.OpSend, fsm.OpSend, fsm.OpSend, fsm.OpSend,
		fsm.OpReceive, fsm.OpReceive, fsm.OpReceive, fsm.OpReceive,
		fsm.OpCreateQueue, fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpUpdateQueue, fsm.OpUpdateQueue, fsm.OpDeleteQueue,
		fsm.OpAck, fsm.OpNack, fsm.OpNack, fsm.OpNack, fsm.OpRelease, fsm.OpFail, fsm.OpDiscard, fsm.OpRenew, fsm.OpRenew,
		fsm.OpRecover, fsm.OpRecover, fsm.OpRecover, fsm.OpAckAndSend, fsm.OpAckAndSend, fsm.OpSetQuotas, fsm.OpSetQuotas, fsm.OpInit,
	)
	if seldom(t, "regardless", 6) {
		return op
	}
	sum := a.sum()
	if op == fsm.OpRecover && sum.Failed == 0 {
		op = fsm.OpNack
	}
	switch op {
	case fsm.OpAck, fsm.OpNack, fsm.OpRelease, fsm.OpFail, fsm.OpRenew, fsm.OpAckAndSend:
		if sum.Pending == 0 {
			op = fsm.OpReceive
		}
	}
	if op == fsm.OpReceive && oneOf(t, "many", true, false, false) {
		op = fsm.OpReceiveMany
	}
	if (op == fsm.OpReceive || op == fsm.OpReceiveMany) && sum.Visible == 0 {
		op = fsm.OpSend
	}
	return op
}

// sum returns the spool's stats.
func (a *author) sum() fsm.Stats {
	return a.preview.Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1}).Sum
}

// traceContext draws a trace context, which may be empty.
func traceContext(t *rapid.T) fsm.TraceContext {
	return oneOf(t, "trace", fsm.TraceContext{}, fsm.TraceContext{}, aTrace(1), aTrace(2))
}

func aTrace(n int) fsm.TraceContext {
	return fsm.ParseTraceContext(fmt.Sprintf("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba9%04x-%02x", n, n%2))
}

func queueName(t *rapid.T) string {
	if seldom(t, "odd name", 40) {
		return oneOf(t, "odd", "", "no spaces", "missing", "é")
	}
	return oneOf(t, "queue", "a", "a", "a", "a", "b", "b", "c:1")
}

func delay(t *rapid.T) uint32 {
	if seldom(t, "odd delay", 60) {
		return oneOf[uint32](t, "odd", fsm.MaxDelaySeconds, fsm.MaxDelaySeconds+1)
	}
	return oneOf[uint32](t, "delay", 0, 0, 0, 1, 2, 61)
}

// quotas draws quotas. Most of them are either unlimited or close to the current usage.
func (a *author) quotas(t *rapid.T) fsm.Quotas {
	sum := a.sum()
	near := func(label string, used uint64) uint64 {
		return oneOf(t, label, 0, 0, used, used+1, used+2)
	}
	return fsm.Quotas{
		MaxMessages:         near("maxMessages", sum.Total),
		MaxDataBytes:        near("maxDataBytes", sum.DataBytes),
		MaxDedupKeys:        near("maxDedupKeys", sum.DedupKeys),
		MaxQueues:           oneOf[uint64](t, "maxQueues", 0, 0, 1, 2),
		MaxRetentionSeconds: oneOf[uint32](t, "maxRetention", 0, 0, 5, 60, 61),
	}
}

func patch(t *rapid.T) fsm.Patch {
	p := fsm.Patch{Set: fsm.Field(rapid.IntRange(0, 31).Draw(t, "fields"))}
	set := func(f fsm.Field) bool { return p.Set&f != 0 }
	if set(fsm.FieldLeaseTimeout) {
		p.To.LeaseTimeoutSeconds = oneOf[uint32](t, "lease", 0, 1, 2, 5, 60, 60, 43_200)
	}
	if set(fsm.FieldMaxRetries) {
		p.To.MaxRetries = oneOf[uint32](t, "retries", 0, 0, 1, 1, 2, 1000)
	}
	if set(fsm.FieldDedupWindow) {
		p.To.DedupWindowSeconds = oneOf[uint32](t, "window", 0, 1, 3, 10, 120, 604_800)
	}
	if set(fsm.FieldRetention) {
		p.To.RetentionSeconds = oneOf[uint32](t, "retention", 60, 60, 60, 0, 61, 120, 1_209_600)
	}
	if set(fsm.FieldRecvRateLimit) && oneOf(t, "limited", true, false) {
		p.To.RecvRateLimit = fsm.RateLimit{
			IntervalMicros: oneOf[uint64](t, "interval", 1, 1_000, 500_000, 1_500_001, 1_500_001, 3_600_000_000),
			Burst:          oneOf[uint64](t, "burst", 1, 1, 2, 3, 1_000_000),
		}
	}
	if seldom(t, "pause", 8) {
		p.Set |= fsm.FieldPaused
		p.To.Paused = oneOf(t, "paused", true, false)
	}
	if seldom(t, "odd setting", 40) {
		breakSettingBound(t, &p.To)
	}
	return p
}

// breakSettingBound puts one setting beyond its bounds.
func breakSettingBound(t *rapid.T, s *fsm.Settings) {
	switch rapid.IntRange(0, 10).Draw(t, "odd") {
	case 0:
		s.LeaseTimeoutSeconds = 43_201
	case 1:
		s.MaxRetries = 1_001
	case 2:
		s.DedupWindowSeconds = 604_801
	case 3:
		s.RetentionSeconds = 59
	case 4:
		s.RetentionSeconds = 1_209_601
	case 5:
		s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 1}
	case 6:
		s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 3_600_000_001, Burst: 1}
	case 7:
		s.RecvRateLimit = fsm.RateLimit{IntervalMicros: 1, Burst: 1_000_001}
	case 8:
		s.LeaseTimeoutSeconds = oneOf[uint32](t, "long lease", 31_536_000, 31_536_001)
	case 9:
		s.MaxRetries = oneOf[uint32](t, "many retries", 65_535, 65_536)
	case 10:
		s.RetentionSeconds = oneOf[uint32](t, "long retention", 31_536_000, 31_536_001)
	}
}

// uid draws the uid for a command that deletes a queue. The uid is usually empty, and otherwise belongs to
// some queue.
func (a *author) uid(t *rapid.T) string {
	if len(a.uids) == 0 || oneOf(t, "any uid", true, true, false) {
		return ""
	}
	return oneOf(t, "uid", a.uids...)
}

// token draws a token for the operation. Usually the token is current, is of the sort that the operation
// takes (lease or handle), and refers to a message in the state that the operation needs.
func (a *author) token(t *rapid.T, op fsm.Op) fsm.Token {
	var token fsm.Token
	switch how := oneOf(t, "token", "fitting", "fitting", "fitting", "any", "seen"); {
	case how == "seen" && len(a.seen) > 0:
		token = oneOf(t, "seen", a.seen...)
	default:
		token = a.living(t, op, how == "fitting")
	}
	if seldom(t, "altered", 12) {
		switch rapid.IntRange(0, 3).Draw(t, "how") {
		case 0:
			token.Sort = oneOf(t, "sort", fsm.Lease, fsm.Handle, 0, 3)
		case 1:
			token.Moves += oneOf[uint32](t, "moves", 1, 2, ^uint32(0))
		case 2:
			token.Message += oneOf[uint64](t, "message", 1, ^uint64(0))
		case 3:
			token.Queue += oneOf[uint64](t, "queue", 1, ^uint64(0))
		}
	}
	return token
}

// living draws a token for an existing message. If fitting is true, it considers only the messages whose
// state allows op. If there is no candidate, it returns a fixed token.
func (a *author) living(t *rapid.T, op fsm.Op, fitting bool) fsm.Token {
	sort, state := fsm.Lease, fsm.StatePending
	switch {
	case op == fsm.OpRecover:
		sort, state = fsm.Handle, fsm.StateFailed
	case op == fsm.OpDiscard && oneOf(t, "cancel", true, false):
		sort, state = fsm.Handle, fsm.AnyState
	}
	if !fitting {
		state = fsm.AnyState
	}
	return a.inState(t, sort, state)
}

// inState draws a token for an existing message in a state, or returns a fixed token if there is none.
func (a *author) inState(t *rapid.T, sort fsm.TokenSort, state fsm.MessageState) fsm.Token {
	var tokens []fsm.Token
	for _, name := range queueNames {
		query := fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: name, State: state, Limit: 1000}
		for _, item := range a.preview.Read(query).Messages {
			tokens = append(tokens, fsm.Token{Sort: sort, Queue: item.ID.Queue, Message: item.ID.Message, Moves: item.Moves})
		}
	}
	if len(tokens) == 0 {
		return fsm.Token{Sort: sort, Queue: 1, Message: 1, Moves: 1}
	}
	return oneOf(t, "living", tokens...)
}

// clock draws the next batch's time. It is usually a little later, often within a millisecond
// of an expiry, and sometimes far ahead or behind.
func clock(t *rapid.T, m *model.Model, nextDueMs int64) int64 {
	nowMs := m.NowMs()
	switch oneOf(t, "clock", "same", "same", "little", "little", "little", "soon", "soon", "soon", "soon", "due", "next", "far", "back") {
	case "same":
		return nowMs
	case "little":
		return nowMs + rapid.Int64Range(0, 3_000).Draw(t, "ms")
	case "soon":
		soon := dueTimes(m)
		return oneOf(t, "at", soon[:min(3, len(soon))]...) + oneOf[int64](t, "beside", 0, 0, -1, 1)
	case "due":
		return oneOf(t, "at", dueTimes(m)...) + oneOf[int64](t, "beside", 0, 0, -1, 1)
	case "next":
		return nextDueMs + oneOf[int64](t, "beside", 0, 0, -1, 1)
	case "far":
		return nowMs + oneOf[int64](t, "far", 10_000, 59_999, 60_000, 61_000, 700_000_000)
	default:
		return nowMs - oneOf[int64](t, "back", 1, 1_000, 1_000_000, nowMs+1)
	}
}

// dueTimes returns the model's current time, and the later times at which the state changes without a
// command.
func dueTimes(m *model.Model) []int64 {
	times := []int64{m.NowMs()}
	for _, name := range queueNames {
		query := fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: name, Limit: 1000}
		for _, item := range m.Read(query).Messages {
			for _, ms := range []int64{item.VisibleAtMs, item.LeaseExpiresAtMs, item.ExpiresAtMs} {
				if ms > m.NowMs() {
					times = append(times, ms)
				}
			}
		}
	}
	for _, ms := range append(m.ClaimTimes(), m.RepeatTimes()...) {
		if ms > m.NowMs() {
			times = append(times, ms)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}
