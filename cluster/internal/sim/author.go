package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/worklimit"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

var exploredQueues = []string{"a", "b", strings.Repeat("c", fsm.MaxNameBytes)}

const (
	exploredTopic = "t"
	maxExplored   = 40 // A queue with more messages is purged, because the model is slow.
)

// author draws the commands and queries of an [explorer]. It draws from few values, so that commands
// interact, and looks at the model, so that most of them succeed.
type author struct {
	*dice
	spool     string // also the name of the explorer's channel
	reference *reference
	labels    []string // "group", "tenant", "both" or "", for the messages of this run
	payloads  int
	tokens    []fsm.Token // earlier tokens, most of which are stale
}

func newAuthor(d *dice, spool string, f *reference) author {
	return author{dice: d, spool: spool, reference: f, labels: append(someOf(d, []string{"group", "group", "tenant", "tenant", "both", "both"}), "")}
}

func (a *author) peek(q fsm.Query) fsm.QueryResult {
	q.Spool, q.Limit = a.spool, 2*maxExplored
	return a.reference.peek(q)
}

func (a *author) queue() string        { return exploredQueues[oneOf(a.dice, 0, 0, 0, 0, 1, 1, 2)] }
func (a *author) key() fsm.Fingerprint { return fsm.FingerprintOf(fmt.Sprint(a.spool, a.below(12))) }
func (a *author) tenant() string {
	return oneOf(a.dice, "x", "x", "y", strings.Repeat("z", fsm.MaxGroupBytes))
}

// seconds draws a short time, and rarely the limit.
func (a *author) seconds(limit uint32) uint32 {
	if a.oneIn(20) {
		return limit
	}
	return oneOf[uint32](a.dice, 1, 1, 2, 3, 10)
}

// sometimes returns the value once in n times, and otherwise the zero value.
func sometimes[T any](a *author, n int, value T) (zero T) {
	if a.oneIn(n) {
		return value
	}
	return zero
}

// retention returns the shortest retention, or sometimes none.
func (a *author) retention() uint32 {
	if since(a, fsm.NoRetention, a.oneIn(3)) {
		return 0
	}
	return fsm.MinRetentionSeconds
}

// since returns the value if the log has the given version, and otherwise the zero value.
func since[T any](a *author, v fsm.Version, value T) (zero T) {
	if a.reference.rules() >= v {
		return value
	}
	return zero
}

// payload returns bytes that differ from all earlier ones, if size allows it. They are not valid UTF-8.
// Short payloads are compressible, and so is every third long one.
func (a *author) payload(size int) string {
	a.payloads++
	text := filler.Pad(fmt.Sprintf("%d\x00\xff", a.payloads), size)
	if size < 1000 || a.payloads%3 == 0 {
		return filler.Compressible(text)
	}
	return text
}

// commands draws one call.
func (a *author) commands() []fsm.Command {
	if repairs := a.repairs(); len(repairs) > 0 && !a.oneIn(4) {
		return repairs
	}
	kinds := []func() fsm.Command{a.send, a.send, a.send, a.settle, a.settle, a.settle, a.settle, a.ordered, a.manage, a.channel}
	if a.oneIn(4) { // Commands of one kind may be bundled.
		kinds = []func() fsm.Command{oneOf(a.dice, a.send, a.settle)}
	}
	commands := make([]fsm.Command, oneOf(a.dice, 1, 2, 3, 6, 12))
	for i := range commands {
		commands[i] = oneOf(a.dice, kinds...)()
	}
	return commands
}

// repairs returns the commands that create what is missing, and keep the queues short.
func (a *author) repairs() (commands []fsm.Command) {
	list := a.peek(fsm.Query{Kind: fsm.QueryQueues})
	roomy := fsm.Quotas{MaxMessages: uint64(1e6 + a.below(1e6))}
	switch list.Code {
	case fsm.CodeSpoolSuspended:
		return []fsm.Command{{Op: fsm.OpSetQuotas, Spool: a.spool, Quotas: roomy}}
	case fsm.CodeSpoolNotFound:
		commands = append(commands, fsm.Command{Op: fsm.OpCreateSpool, Spool: a.spool, Quotas: roomy})
	}
	for _, name := range slices.Backward(exploredQueues) {
		if i := slices.IndexFunc(list.Queues, func(q fsm.QueueStats) bool { return q.Name == name }); i < 0 {
			commands = append(commands, fsm.Command{Op: fsm.OpCreateQueue, Spool: a.spool, Queue: name, Patch: a.creation(name), Metadata: a.metadata()})
		} else if q := list.Queues[i]; q.Stats.Total > maxExplored || q.State == fsm.QueueDraining && a.oneIn(8) {
			commands = append(commands, fsm.Command{Op: oneOf(a.dice, fsm.OpPurge, fsm.OpDeleteQueue), Spool: a.spool, Queue: name, UID: q.UID})
		}
	}
	if a.peek(fsm.Query{Kind: fsm.QueryTopic, Topic: exploredTopic}).Code != fsm.CodeOK {
		commands = append(commands, a.topic(fsm.OpCreateTopic), a.topic(fsm.OpSubscribe), a.topic(fsm.OpSubscribe))
	}
	return commands
}

// patch sets each setting of a queue once in n times.
func (a *author) patch(queue string, n int) (p fsm.Patch) {
	for field := fsm.FieldLeaseTimeout; field <= fsm.FieldTenantConcurrency; field <<= 1 {
		p.Set |= sometimes(a, n, field)
	}
	p.To = fsm.Settings{
		LeaseTimeoutSeconds: a.seconds(0), MaxRetries: uint32(a.below(4)), UnlimitedRetries: a.oneIn(5), Paused: a.oneIn(10),
		DedupWindowSeconds: a.seconds(oneOf[uint32](a.dice, 0, fsm.MaxDedupWindowSeconds)), RetentionSeconds: a.retention(),
		RecvRateLimit:     sometimes(a, 5, fsm.RateLimit{IntervalMicros: 300_000, Burst: uint64(1 + a.below(4))}),
		RetryBackoff:      sometimes(a, 3, fsm.Backoff{InitialSeconds: 1, MaxSeconds: a.seconds(fsm.MaxDelaySeconds)}),
		TenantConcurrency: sometimes(a, 3, uint32(1+a.below(3))),
	}
	if next := slices.Index(exploredQueues, queue) + 1; next < len(exploredQueues) && a.oneIn(2) {
		p.To.DeadLetterQueue, p.To.DeadLetterExpired = exploredQueues[next], a.oneIn(2)
	}
	if since(a, fsm.Results, a.oneIn(2*n)) {
		p.Set |= fsm.FieldResultRetention
		p.To.ResultRetentionSeconds = a.seconds(0)
	}
	return p
}

// creation draws the settings of a new queue.
func (a *author) creation(queue string) fsm.Patch {
	p := a.patch(queue, 1)
	if p.To.DeadLetterQueue != "" && a.oneIn(2) && a.reference.rules() >= fsm.Coalescence {
		p.Set, p.To.Coalesce = p.Set|fsm.FieldCoalesce, oneOf(a.dice, fsm.Throttle, fsm.Debounce)
	}
	return p
}

func (a *author) metadata() *fsm.Metadata {
	return sometimes(a, 4, &fsm.Metadata{Text: fmt.Sprint("é", a.below(100)), Revision: uint64(a.below(2))})
}

// message draws the fields that all commands share that store a message.
func (a *author) message(op fsm.Op) fsm.Command {
	c := fsm.Command{
		Op: op, Spool: a.spool, Queue: a.queue(), Payload: a.payload(oneOf(a.dice, 0, 10, 10, 127, 128, a.below(600))),
		DelaySeconds: sometimes(a, 4, a.seconds(fsm.MaxDelaySeconds)),
		Priority:     sometimes(a, 4, oneOf[uint8](a.dice, 1, 5, fsm.MaxPriority)),
		Trace:        sometimes(a, 4, fsm.ParseTraceContext(fmt.Sprintf("00-%032x-%016[1]x-01", 1+a.below(1e9)))),
	}
	if a.oneIn(5) {
		c.Queue, c.Topic = "", exploredTopic
	}
	if a.oneIn(8) {
		c.DeliverAtMs = time.Now().UnixMilli() + oneOf[int64](a.dice, -1000, 1, 700, 3000, 400*24*3600*1000)
	}
	attributes := map[string]string{}
	for i := range oneOf(a.dice, 0, 0, 1, 2, sometimes(a, 8, fsm.MaxAttributes)) {
		attributes[fmt.Sprint("n", i)] = oneOf(a.dice, "red", "blü")
	}
	var err error
	label, group := oneOf(a.dice, a.labels...), ""
	if label == "group" || since(a, fsm.TenantGroups, label == "both") {
		group = a.tenant()
	}
	if c.Envelope, err = fsm.NewEnvelope(group, attributes); err == nil && (label == "tenant" || label == "both") {
		c.Envelope, err = c.Envelope.WithTenant(a.tenant())
	}
	check(err)
	return c
}

func (a *author) send() fsm.Command {
	c := a.message(fsm.OpSend)
	if c.Keyed = a.oneIn(2); c.Keyed {
		c.Key, c.Attempt = a.key(), sometimes(a, 5, oneOf[uint8](a.dice, 1, 2, fsm.MaxAttempt))
		c.Scope = since(a, fsm.KeyScopes, sometimes(a, 3, &fsm.KeyScope{OtherKey: a.key(), Unmarked: a.oneIn(2), Revision: uint64(a.below(2))}))
	}
	if since(a, fsm.Calls, a.oneIn(3)) {
		c.Call, c.CallItem = a.call(), uint16(a.below(3))
		c.Attempt = 0
	}
	return c
}

// call returns one of the latest calls of two sessions. The model sees only the calls of explorers, so the ticket is one
// that is valid whatever the others have recorded.
func (a *author) call() *fsm.Call {
	return &fsm.Call{
		Session: fsm.FingerprintOf(fmt.Sprint(a.spool, a.below(2))), Number: uint64(a.payloads/16 + a.below(2)),
		Ticket: fsm.Ticket{Cluster: a.reference.clusterHash()},
	}
}

func (a *author) ordered() fsm.Command {
	sends := make([]fsm.Command, 1+a.below(4))
	for i := range sends {
		sends[i] = a.send()
		sends[i].Queue, sends[i].Topic = sends[0].Queue, sends[0].Topic
	}
	return fsm.SendInOrder(sends)
}

func (a *author) receive() fsm.Command {
	c := fsm.Command{Op: fsm.OpReceive, Spool: a.spool, Queue: a.queue(), ReceiveKey: sometimes(a, 3, fsm.FingerprintOf(fmt.Sprint(a.payloads/16)))}
	if !a.oneIn(4) {
		c.Op, c.Count, c.MaxBytes = fsm.OpReceiveMany, oneOf[uint32](a.dice, 1, 3, 8, fsm.MaxReceiveCount), uint32(a.below(oneOf(a.dice, 500, fsm.MaxPayloadBytes)))
		c.PerGroup, c.NoFailedState = uint32(a.below(4)), a.oneIn(8)
		c.Slots = oneOf[uint32](a.dice, 0, 0, 0, 2)
	}
	c.Guard = since(a, fsm.GuardedAttempts, a.oneIn(2))
	if since(a, fsm.AbandonedLeases, a.oneIn(2)) {
		c.AddressHash, c.WaitedMs = uint32(a.below(3)), oneOf[uint32](a.dice, 0, 1500, 20_000)
		c.MayAbandon = c.ReceiveKey != fsm.Fingerprint{} && a.oneIn(2)
	}
	if c.HasLease = a.oneIn(3); c.HasLease {
		c.LeaseSeconds = a.seconds(0)
	}
	return c
}

// token usually draws a valid token for a message in the given state.
func (a *author) token(sort fsm.TokenSort, state fsm.MessageState) fsm.Token {
	found := a.peek(fsm.Query{Kind: fsm.QueryMessages, Queue: a.queue(), State: state}).Messages
	if len(found) == 0 || a.oneIn(8) {
		return oneOf(a.dice, append(a.tokens, fsm.Token{Sort: sort, Queue: 1, Message: 1})...)
	}
	m := oneOf(a.dice, found...)
	token := fsm.Token{Sort: sort, Queue: m.ID.Queue, Message: m.ID.Message, Moves: m.Moves}
	a.tokens = append(a.tokens[max(len(a.tokens)-10, 0):], token)
	return token
}

func (a *author) settle() fsm.Command {
	c := fsm.Command{Spool: a.spool, Op: oneOf(a.dice, fsm.OpAck, fsm.OpAck, fsm.OpAck, fsm.OpNack, fsm.OpNack, fsm.OpRelease,
		fsm.OpFail, fsm.OpRenew, fsm.OpDiscard, fsm.OpRecover, fsm.OpAckAndSend)}
	sort, state := fsm.Lease, fsm.StatePending
	delay, reason := sometimes(a, 2, a.seconds(fsm.MaxDelaySeconds)), oneOf(a.dice, "", "ünlucky", strings.Repeat("r", fsm.MaxReasonBytes))
	switch c.Op {
	case fsm.OpAck:
		c.Late = a.oneIn(4)
		if since(a, fsm.Results, a.oneIn(2)) {
			c.Payload = a.payload(a.below(200))
			if a.oneIn(3) {
				return fsm.Command{Op: fsm.OpReport, Spool: a.spool, Token: a.token(sort, state), Payload: c.Payload}
			}
			c.HasResult = true
		}
	case fsm.OpNack:
		c.Reason, c.DelaySeconds, c.HasDelay = reason, delay, delay > 0 || a.oneIn(4)
	case fsm.OpRelease:
		c.DelaySeconds = delay
		c.KeepPlace = since(a, fsm.FetchingAhead, a.oneIn(2))
		if c.KeepRetention = since(a, fsm.Refusals, a.oneIn(2)); c.KeepRetention {
			c.Reason = reason
		}
	case fsm.OpFail:
		c.Reason = reason
	case fsm.OpRenew:
		c.LeaseSeconds, c.HasLease, c.NoFailedState = delay, delay > 0 || a.oneIn(4), a.oneIn(3)
		c.Late = c.NoFailedState && a.oneIn(2)
		c.Guard = since(a, fsm.GuardedAttempts, a.oneIn(2))
	case fsm.OpDiscard:
		sort, state = oneOf(a.dice, fsm.Lease, fsm.Handle), fsm.AnyState
	case fsm.OpRecover:
		sort, state, c.DelaySeconds, c.RestartRetention = fsm.Handle, fsm.StateFailed, delay, a.oneIn(2)
		if a.oneIn(2) {
			state, c.DelaySeconds, c.RestartRetention, c.RunNow = fsm.StateDelayed, 0, false, true
		}
	case fsm.OpAckAndSend:
		c = a.send()
		c.Op, c.Attempt, c.Call, c.CallItem = fsm.OpAckAndSend, 0, nil, 0
	}
	c.Token, c.Repeatable = a.token(sort, state), a.oneIn(2)
	return c
}

func (a *author) manage() fsm.Command {
	c := fsm.Command{Spool: a.spool, Queue: a.queue()}
	switch n := a.below(24); {
	case n < 7:
		c.Op, c.Patch = fsm.OpUpdateQueue, a.patch(c.Queue, 3)
		if found := a.peek(fsm.Query{Kind: fsm.QueryQueue, Queue: c.Queue}).Queues; len(found) > 0 && a.oneIn(2) {
			c.Op, c.UID, c.Metadata = fsm.OpUpdateThisQueue, found[0].UID, a.metadata()
		}
	case n < 12:
		c.Op, c.Name, c.JobOrder = fsm.OpOpenJob, fmt.Sprint("job", a.payloads/8), a.job(c.Queue)
	case n < 13:
		c.Op, c.Name = fsm.OpStopJob, fmt.Sprint("job", a.payloads/8)
	case n < 14:
		c.Op, c.Drain = fsm.OpDeleteQueue, !a.oneIn(3)
	case n < 19:
		return a.topic(oneOf(a.dice, fsm.OpSubscribe, fsm.OpSubscribe, fsm.OpSubscribe, fsm.OpUnsubscribe, fsm.OpUpdateTopic, fsm.OpDeleteTopic))
	default:
		used := a.peek(fsm.Query{Kind: fsm.QueryStats}).Sum
		c = fsm.Command{Op: oneOf(a.dice, fsm.OpSetQuotas, fsm.OpSetQuotas, fsm.OpUpdateSpool, fsm.OpDeleteSpool), Spool: a.spool, Suspended: a.oneIn(8)}
		c.QuotaFields, c.Quotas = fsm.QuotaField(1+a.below(63)), fsm.Quotas{
			MaxMessages: sometimes(a, 5, used.Total+3), MaxDataBytes: sometimes(a, 5, used.DataBytes+500), MaxDedupKeys: sometimes(a, 5, used.DedupKeys+1),
			MaxRetentionSeconds: sometimes(a, 3, uint32(2+a.below(8))), // A queue's own retention cannot be that short.
		}
		if worklimit.Tiny > 0 { // The model cannot follow a lease that ends during a pending raise. The tests of fsm cover raises.
			c.Quotas.MaxRetentionSeconds = 0
		}
	}
	return c
}

func (a *author) job(queue string) *fsm.JobOrder {
	j := &fsm.JobOrder{
		Action: oneOf(a.dice, fsm.ActionDiscard, fsm.ActionRecover, fsm.ActionMove, fsm.ActionMove), Tenant: sometimes(a, 5, a.tenant()),
		State: oneOf(a.dice, fsm.AnyState, fsm.StateFailed, fsm.StateVisible, fsm.StateDelayed), Expected: uint64(a.below(3)),
	}
	j.ByReason = sometimes(a, 3, oneOf(a.dice, fsm.ReasonFilter{Text: "lease expired"}, fsm.ReasonFilter{Text: "ünlucky"}, fsm.ReasonFilter{Text: "R", Partial: true}))
	switch j.Action {
	case fsm.ActionRecover:
		j.State = oneOf(a.dice, fsm.StateFailed, fsm.StateDelayed)
		if worklimit.Tiny > 0 { // The model cannot follow a job that pauses while a group's retention restarts. The tests of fsm cover that.
			j.State = fsm.StateDelayed
		}
		j.IncludeLater = j.State == fsm.StateDelayed && a.oneIn(2)
	case fsm.ActionMove:
		if j.To, j.PerSecond = oneOf(a.dice, exploredQueues...), sometimes[uint32](a, 3, 10); j.To == queue {
			j.To, j.ToOrigin = "", true
		}
	}
	for _, q := range a.peek(fsm.Query{Kind: fsm.QueryQueues, Names: []string{queue}}).Queues {
		last := q.Stats.AsOf.Last
		j.AsOf, j.Range = sometimes(a, 2, q.Stats.AsOf), sometimes(a, 4, fsm.IDRange{Queue: last.Queue, First: 1 + last.Message/2, Last: last.Message})
	}
	return j
}

func (a *author) topic(op fsm.Op) fsm.Command {
	c := fsm.Command{Op: op, Spool: a.spool, Topic: exploredTopic}
	switch op {
	case fsm.OpCreateTopic, fsm.OpUpdateTopic:
		c.TopicPatch, c.Metadata = &fsm.TopicPatch{DedupWindowSeconds: new(a.seconds(0)), RequireMatch: new(a.oneIn(3))}, a.metadata()
		if op == fsm.OpCreateTopic && a.oneIn(3) {
			c.Subscribers = &fsm.Subscribers{{Queue: oneOf(a.dice, exploredQueues...)}}
		}
	case fsm.OpSubscribe:
		c.Queue, c.Version = oneOf(a.dice, exploredQueues...), sometimes[uint64](a, 4, fsm.IfAbsent)
		c.Subscription = &fsm.Subscription{Filter: sometimes(a, 2, `{"n0":["red"]}`), SNSEnvelope: a.oneIn(4)}
		if other := oneOf(a.dice, exploredQueues...); other != c.Queue && a.oneIn(2) {
			c.Subscription.DeadLetterQueue, c.Subscription.Unordered, c.AnyQueue = other, a.oneIn(2), a.oneIn(2)
		}
	case fsm.OpUnsubscribe:
		c.Queue = a.queue()
	}
	return c
}

// channel draws a command on the explorer's channel, its keys or its position in a source.
func (a *author) channel() fsm.Command {
	c := fsm.Command{Op: oneOf(a.dice, fsm.OpClaim, fsm.OpClaim, fsm.OpSettleClaim, fsm.OpReleaseClaim, fsm.OpClaimAndSend, fsm.OpMoveMark, fsm.OpMarkAndSend)}
	switch {
	case a.peek(fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument, Name: a.spool}).Code != fsm.CodeOK, a.oneIn(6):
		return fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: a.spool, Payload: fmt.Sprintf(`{"n":%d}`, a.payloads)}
	case a.oneIn(40):
		return fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.ChannelDocument, Name: a.spool}
	case c.Op == fsm.OpClaimAndSend, c.Op == fsm.OpMarkAndSend:
		c = a.message(c.Op)
	}
	c.Name, c.Key, c.Owner = a.spool, fsm.Fingerprint{byte(a.below(3))}, fsm.Owner{byte(1 + a.below(2))}
	c.WindowSeconds, c.LapseMs, c.MaxKeys = a.seconds(fsm.MaxClaimWindowSeconds), 1000*a.seconds(60), uint32(2+a.below(4))
	c.Source = fsm.Fingerprint{byte(a.below(2))}
	if c.Op == fsm.OpSettleClaim {
		c.SettledAs = sometimes(a, 2, fsm.Owner{9})
	}
	if c.Op == fsm.OpMarkAndSend || c.Op == fsm.OpMoveMark && a.oneIn(2) {
		c.Generation, c.After = a.reference.now().Mark(c.Name, c.Source)
		c.Offset = c.After + uint64(a.below(3))
	}
	return c
}

func (a *author) query() fsm.Query {
	token := a.token(fsm.Handle, fsm.AnyState)
	q := oneOf(a.dice,
		fsm.Query{Kind: fsm.QueryStats},
		fsm.Query{Kind: fsm.QueryQueues, After: sometimes(a, 2, "a"), Match: sometimes(a, 3, "[ac]"), Names: sometimes(a, 3, exploredQueues[:2])},
		fsm.Query{Kind: fsm.QueryMessages, Queue: a.queue()},
		fsm.Query{Kind: fsm.QueryMessages, Queue: a.queue(), State: fsm.MessageState(a.below(5)), AfterMessage: sometimes(a, 2, token.Message)},
		fsm.Query{Kind: fsm.QueryInspect, Token: token},
		fsm.Query{Kind: oneOf(a.dice, fsm.QueryQueue, fsm.QueryJobs, fsm.QuerySpool), Queue: a.queue()},
		fsm.Query{Kind: fsm.QueryReasons, Queue: a.queue(), ByReason: sometimes(a, 2, fsm.ReasonFilter{Text: "R", Partial: true})},
		fsm.Query{Kind: fsm.QueryTenants, Queue: a.queue(), Largest: a.oneIn(2)},
		fsm.Query{Kind: fsm.QueryFind, Message: fsm.MessageID{Queue: token.Queue, Message: token.Message}},
		fsm.Query{Kind: fsm.QueryFinished, Queue: a.queue(), Tenant: sometimes(a, 3, a.tenant()), Group: sometimes(a, 4, a.tenant()), Stage: sometimes(a, 3, fsm.StageSucceeded)},
		fsm.Query{Kind: fsm.QueryFindKey, Key: a.key()},
		fsm.Query{Kind: fsm.QueryMessages, Queue: a.queue(), Tenant: sometimes(a, 2, a.tenant()), Group: a.tenant(), AfterMessage: sometimes(a, 2, token.Message)},
		a.search(), a.search(), a.search(),
		fsm.Query{Kind: oneOf(a.dice, fsm.QueryTopic, fsm.QueryTopics), Topic: exploredTopic},
		fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument},
	)
	q.Spool, q.Limit = a.spool, oneOf(a.dice, 1, 2, 100, 100)
	return q
}

// search draws a search for any id that one of the queues has issued.
func (a *author) search() fsm.Query {
	q, name := fsm.Query{Kind: fsm.QueryTrail, Spool: a.spool, Scan: !a.oneIn(4)}, a.queue()
	for _, queue := range a.peek(fsm.Query{Kind: fsm.QueryQueues, Names: []string{name}}).Queues {
		last := queue.Stats.AsOf.Last
		id := fsm.MessageID{Queue: last.Queue, Message: 1 + uint64(a.below(int(last.Message)+1))}
		if q.Stable = a.oneIn(3) && a.reference.rules() >= fsm.Trails; q.Stable {
			id = fsm.MessageID(a.peek(fsm.Query{Kind: fsm.QueryQueue, Queue: name}).IDs.Of(id))
		}
		q.IDs = []fsm.MessageID{id}
	}
	return q
}
