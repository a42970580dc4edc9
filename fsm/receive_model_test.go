package fsm_test

import (
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

var receiveKeys = []fsm.Fingerprint{fsm.FingerprintOf("r1"), fsm.FingerprintOf("r2"), fsm.FingerprintOf("r3"), fsm.FingerprintOf("r4")}

func envelope(group string, attributes map[string]string) fsm.Envelope {
	e, err := fsm.NewEnvelope(group, attributes)
	if err != nil {
		panic(err)
	}
	return e
}

func anEnvelope(t *rapid.T) fsm.Envelope {
	e := envelope(oneOf(t, "group", "g", "", "g", "g", "h", "h", "i"), oneOf(t, "attributes", nil, nil, map[string]string{"tenant": "é", "n": ""}))
	return e.WithProtocolData(oneOf(t, "protocol data", "", "", "", "\x02\xff"))
}

// addOptions adds to c a random selection of the options that log version 27 introduced for its operation.
func addOptions(t *rapid.T, c *fsm.Command) {
	switch c.Op {
	case fsm.OpSend, fsm.OpAckAndSend, fsm.OpClaimAndSend, fsm.OpMarkAndSend:
		c.Envelope = anEnvelope(t)
	case fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpUpdateThisQueue:
		addRetrySettings(t, &c.Patch)
	case fsm.OpReceive, fsm.OpReceiveMany:
		if oneOf(t, "receive key", true, false) {
			c.ReceiveKey = oneOf(t, "key", receiveKeys...)
		}
	case fsm.OpNack, fsm.OpFail:
		c.Reason = oneOf(t, "reason", "", "timeout", "no route", "é")
		if seldom(t, "odd reason", 30) {
			c.Reason = oneOf(t, "odd", strings.Repeat("r", 256), strings.Repeat("r", 257), "\xff")
		}
	case fsm.OpRecover:
		c.RestartRetention = oneOf(t, "restart retention", true, false)
	case fsm.OpOpenJob:
		addJobOptions(t, c)
	}
	switch c.Op {
	case fsm.OpAck, fsm.OpNack, fsm.OpRelease, fsm.OpFail, fsm.OpDiscard, fsm.OpAckAndSend:
		c.Repeatable = oneOf(t, "repeatable", true, false)
	case fsm.OpReceive, fsm.OpReceiveMany, fsm.OpRenew:
		if c.HasLease = oneOf(t, "own lease", false, true); c.HasLease {
			c.LeaseSeconds = oneOf[uint32](t, "lease", 1, 0, 0, 3, 59, 60, 130, fsm.MaxLeaseTimeoutSeconds, fsm.MaxLeaseTimeoutSeconds+1)
		}
	}
	if c.Op == fsm.OpNack && oneOf(t, "own delay", false, false, true) {
		c.HasDelay, c.DelaySeconds = true, delay(t)
	}
	if c.Op == fsm.OpReceiveMany || c.Op == fsm.OpRenew {
		c.NoFailedState = seldom(t, "no failed state", 4)
	}
	if (c.Op == fsm.OpReceive || c.Op == fsm.OpReceiveMany) && seldom(t, "consumer", 4) {
		c.WaitedMs, c.MayAbandon = oneOf[uint32](t, "waited", 0, 1, 1000, 60_000), oneOf(t, "may abandon", true, false)
		c.AddressHash = oneOf[uint32](t, "source", 0, 1, 1, 2)
	}
	if c.Op == fsm.OpRelease && oneOf(t, "keep retention", false, true) {
		c.KeepRetention, c.Reason = true, oneOf(t, "reason", "busy", "")
	}
	if c.Op == fsm.OpRelease {
		c.KeepPlace = oneOf(t, "keep place", false, true)
	}
	if c.Op == fsm.OpAck {
		c.Late = oneOf(t, "late", false, true)
	}
	if (c.Op == fsm.OpCreateQueue || c.Op == fsm.OpUpdateThisQueue) && oneOf(t, "metadata", false, true) {
		c.Metadata = someMetadata(t)
	}
	if c.Op == fsm.OpReceiveMany {
		c.PerGroup = oneOf[uint32](t, "per group", 2, 0, 1, 2, 3, 3, 1_000, 1_000, 1_001)
	}
}

func someMetadata(t *rapid.T) *fsm.Metadata {
	d := &fsm.Metadata{Text: oneOf(t, "text", "tags", "", "é"), Revision: oneOf[uint64](t, "revision", 0, 1, 0, 1, 2)}
	if seldom(t, "odd text", 20) {
		d.Text = oneOf(t, "odd", strings.Repeat("m", fsm.MaxMetadataBytes), strings.Repeat("m", fsm.MaxMetadataBytes+1), "\xff")
	}
	return d
}

// adapterCommand draws one of the commands that exist for adapters of other protocols, such as SQS.
func (a *author) adapterCommand(t *rapid.T, c fsm.Command) fsm.Command {
	switch oneOf(t, "kind", "attempt", "late ack", "attempt", "attempt", "late ack", "attempt", "metadata", "window", "purge",
		"receive", "receive", "receive", "late renewal", "late renewal", "policy") {
	case "attempt":
		c = aSend(t, c)
		c.Keyed, c.Key, c.Attempt = true, oneOf(t, "key", keys[:2]...), oneOf[uint8](t, "attempt", 1, 2, 1, 2, 3, 3, 16, 17)
	case "late ack":
		c.Op, c.Queue, c.Late, c.Token = fsm.OpAck, "", true, a.living(t, fsm.OpAck, false)
		c.Token.Moves -= oneOf[uint32](t, "moves since", 1, 1, 0, 2)
	case "late renewal":
		c.Op, c.Queue, c.Late, c.Token = fsm.OpRenew, "", true, a.living(t, fsm.OpRenew, false)
		c.Token.Moves -= oneOf[uint32](t, "moves since", 1, 2, 0)
		c.NoFailedState, c.HasLease, c.LeaseSeconds = true, true, oneOf[uint32](t, "lease", 3, 0)
	case "receive":
		c.Op, c.Count, c.MaxBytes = fsm.OpReceiveMany, oneOf[uint32](t, "count", 10, 1), 1000
		c.NoFailedState, c.HasLease, c.LeaseSeconds = oneOf(t, "no failed state", true, true, false), true, oneOf[uint32](t, "lease", 0, 0, 3)
	case "policy":
		c.Op, c.Patch = fsm.OpUpdateQueue, fsm.Patch{Set: fsm.FieldDeadLetterQueue | fsm.FieldMaxRetries}
		c.Patch.To.DeadLetterQueue = oneOf(t, "dead-letter queue", "", "b", "a")
	case "metadata":
		c.Op, c.Metadata = fsm.OpUpdateThisQueue, someMetadata(t)
		if found := a.preview.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: c.Spool, Queue: c.Queue}).Queues; len(found) > 0 {
			c.UID = found[0].UID
		}
	case "window":
		c.Op, c.Patch = fsm.OpUpdateQueue, fsm.Patch{Set: fsm.FieldDedupWindow, To: fsm.Settings{DedupWindowSeconds: 600}}
	case "purge":
		c.Op, c.UID = fsm.OpPurge, a.uid(t)
	}
	return c
}

func addRetrySettings(t *rapid.T, p *fsm.Patch) {
	if oneOf(t, "set backoff", true, false) {
		p.Set |= fsm.FieldRetryBackoff
		bounds := oneOf(t, "backoff", [2]uint32{1, 4}, [2]uint32{}, [2]uint32{2, 2}, [2]uint32{20, fsm.MaxDelaySeconds})
		if seldom(t, "odd backoff", 20) {
			bounds = oneOf(t, "odd", [2]uint32{0, 1}, [2]uint32{2, 1}, [2]uint32{1, fsm.MaxDelaySeconds + 1})
		}
		p.To.RetryBackoff = fsm.Backoff{InitialSeconds: bounds[0], MaxSeconds: bounds[1]}
	}
	if oneOf(t, "set dead-letter queue", false, true) {
		p.Set |= fsm.FieldDeadLetterQueue
		p.To.DeadLetterQueue = oneOf(t, "dead-letter queue", "b", "b", "c:1", "a", "", "no spaces")
	}
	if oneOf(t, "set unlimited", false, false, true) {
		p.Set |= fsm.FieldUnlimitedRetries
		p.To.UnlimitedRetries = oneOf(t, "unlimited", true, false)
	}
	if seldom(t, "set coalesce", 6) {
		p.Set |= fsm.FieldCoalesce
		p.To.Coalesce = oneOf(t, "coalesce", fsm.Throttle, fsm.Debounce, 0, 3)
	}
	if seldom(t, "set dead-letter expired", 4) {
		p.Set |= fsm.FieldDeadLetterExpired
		p.To.DeadLetterExpired = oneOf(t, "dead-letter expired", true, false)
	}
}

func addJobOptions(t *rapid.T, c *fsm.Command) {
	odd := seldom(t, "option of another action", 20)
	if c.Action == fsm.ActionMove || odd {
		c.PerSecond = oneOf[uint32](t, "per second", 0, 1, 2, 0, fsm.MaxJobPerSecond, fsm.MaxJobPerSecond+1)
		if c.ToOrigin = oneOf(t, "to origin", true, false); c.ToOrigin && !odd {
			c.To = ""
		}
	}
	if c.Action == fsm.ActionRecover || odd {
		c.RestartRetention = oneOf(t, "restart retention", true, false)
	}
}

// deliveryCommand draws a random command that sends or receives messages, or acts on a received message
// (an ack or nack, for example). It seldom changes settings or queues, so that long sequences of retries
// and moves between queues can build up, also within message groups.
func (a *author) deliveryCommand(t *rapid.T) fsm.Command {
	c := fsm.Command{Spool: fsm.DefaultSpool, Queue: oneOf(t, "queue", "a", "a", "a", "b")}
	if a.adapter && oneOf(t, "of an adapter", true, false) || seldom(t, "of an adapter", 20) {
		return a.adapterCommand(t, c)
	}
	switch oneOf(t, "kind", "send", "receive", "settle", "settle", "receive", "send", "settle", "repeat", "dead letter", "job", "work", "in order", "recover", "other") {
	case "send":
		c = aSend(t, c)
	case "in order":
		sends := make([]fsm.Command, rapid.IntRange(1, 4).Draw(t, "sends"))
		for i := range sends {
			sends[i] = aSend(t, c)
			addOptions(t, &sends[i])
		}
		return fsm.SendInOrder(sends)
	case "receive":
		if c.Op = oneOf(t, "op", fsm.OpReceiveMany, fsm.OpReceive); c.Op == fsm.OpReceiveMany {
			c.Count, c.MaxBytes = oneOf[uint32](t, "count", 3, 2, 1, 1000), oneOf[uint32](t, "max bytes", 1000, 1000, 1000, 12)
		}
	case "settle":
		op := oneOf(t, "op", fsm.OpNack, fsm.OpFail, fsm.OpAck, fsm.OpNack, fsm.OpRelease, fsm.OpRenew, fsm.OpDiscard, fsm.OpAckAndSend)
		if op == fsm.OpAckAndSend {
			c = aSend(t, c)
		} else if c.Queue = ""; op == fsm.OpRelease {
			c.DelaySeconds = delay(t)
		}
		c.Op, c.Token = op, a.living(t, op, true)
	case "recover":
		c.Op, c.Queue, c.Token, c.DelaySeconds = fsm.OpRecover, "", a.living(t, fsm.OpRecover, true), delay(t)
	case "repeat":
		return a.repeat(t)
	case "dead letter":
		c.Op, c.Count = fsm.OpDeadLetter, oneOf[uint32](t, "count", 1, 2, 1_000, 1_000, 0)
	case "job":
		c = a.jobCommand(t, c)
	case "work":
		c.Op, c.Count = fsm.OpWork, oneOf[uint32](t, "count", 1, 2, 1_000)
	default:
		c = a.plainCommand(t)
	}
	addOptions(t, &c)
	return c
}

func aSend(t *rapid.T, c fsm.Command) fsm.Command {
	c.Op, c.Payload, c.Trace = fsm.OpSend, strconv.Itoa(rapid.IntRange(0, 999).Draw(t, "payload")), traceContext(t)
	if strings.HasSuffix(c.Payload, "1") {
		c.Payload += repetitive
	}
	if seldom(t, "delayed", 4) {
		c.DelaySeconds = delay(t)
	}
	if seldom(t, "keyed", 6) {
		c.Keyed, c.Key = true, oneOf(t, "key", keys...)
	}
	return c
}

// repeat draws a retry of an earlier successful command that had Repeatable set, such as an ack or a nack.
// It sometimes alters the retry, so that it no longer matches the original.
func (a *author) repeat(t *rapid.T) fsm.Command {
	if len(a.settled) == 0 {
		return fsm.Command{Op: fsm.OpResume, AtMs: a.preview.NowMs() + 1_000}
	}
	c := a.settled[len(a.settled)-1-rapid.IntRange(0, len(a.settled)-1).Draw(t, "settlement")]
	switch difference := oneOf(t, "difference", "", "", "", "flag", "op", "delay", "content"); {
	case difference == "flag":
		c.Repeatable = false
	case difference == "op":
		c = fsm.Command{Op: oneOf(t, "op", fsm.OpAck, fsm.OpFail, fsm.OpNack), Spool: c.Spool, Token: c.Token, Repeatable: true}
	case difference == "delay" && (c.Op == fsm.OpRelease || c.Op == fsm.OpAckAndSend || c.Op == fsm.OpNack):
		c.DelaySeconds, c.HasDelay = delay(t), c.Op == fsm.OpNack
	case difference == "content" && (c.Op == fsm.OpNack || c.Op == fsm.OpFail):
		c.Reason = ""
	case difference == "content" && c.Op == fsm.OpAckAndSend:
		switch oneOf(t, "part", "queue", "payload", "envelope", "key", "trace") {
		case "queue":
			c.Queue = queueName(t)
		case "payload":
			c.Payload += "!"
		case "envelope":
			c.Envelope = anEnvelope(t)
		case "key":
			c.Keyed, c.Key = true, oneOf(t, "key", keys...)
		case "trace":
			c.Trace = traceContext(t)
		}
	}
	return c
}

// deliverySetup returns commands that upgrade to log version 27 or later and make "b" the dead-letter queue
// of "a". The queue "a" must exist.
func deliverySetup(t *rapid.T) []fsm.Command {
	p := fsm.Patch{Set: fsm.FieldDeadLetterQueue | fsm.FieldRetention | fsm.FieldMaxRetries | fsm.FieldRetryBackoff, To: fsm.Settings{
		DeadLetterQueue:  "b",
		RetentionSeconds: oneOf[uint32](t, "retention", 60, 600, 60, 0),
		MaxRetries:       oneOf[uint32](t, "retries", 1, 0, 3),
		RetryBackoff:     oneOf(t, "backoff", fsm.Backoff{InitialSeconds: 1, MaxSeconds: 4}, fsm.Backoff{}, fsm.Backoff{InitialSeconds: 30, MaxSeconds: 90}),
	}}
	version := oneOf(t, "version", fsm.LastVersion, fsm.ExpiryOptions, fsm.DeliveryOptions)
	if version >= fsm.ExpiryOptions {
		p.Set |= fsm.FieldDeadLetterExpired
		p.To.DeadLetterExpired = oneOf(t, "dead-letter expired", true, true, false)
	}
	return []fsm.Command{
		fsm.AdoptRules(version, false),
		{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "b"},
		{Op: fsm.OpUpdateQueue, Spool: fsm.DefaultSpool, Queue: "a", Patch: p},
	}
}

// TestDeliveryIsLikeTheModel concentrates on the features of log versions from 27 on. The cluster may
// already hold messages and jobs when it upgrades to one of these versions.
func TestDeliveryIsLikeTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		r := newTrial(t)
		if oneOf(t, "from version 26", true, false) {
			r.apply(t, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(26, false)}})
		}
		for range rapid.IntRange(0, 3).Draw(t, "batches before") {
			r.batch(t)
		}
		r.apply(t, fsm.Batch{Commands: deliverySetup(t)})
		r.author.delivery, r.author.adapter = true, oneOf(t, "adapter", false, false, true)
		for range 3 {
			for range rapid.IntRange(2, 10).Draw(t, "batches") {
				r.batch(t)
			}
			r.restart(t)
			r.image(t)
			r.check(t)
		}
		r.end(t)
	})
}
