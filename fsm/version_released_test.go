package fsm_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/releases"
)

// bound pairs two commands. One is exactly at a limit of BaseVersion, and the other is just beyond
// that limit.
type bound struct {
	name       string
	at, beyond fsm.Command
}

// releasedBounds returns all numeric limits of BaseVersion. This list never changes.
// A later release can raise a limit only by introducing a new log version.
func releasedBounds() (bounds []bound) {
	add := func(name string, base fsm.Command, at, beyond func(*fsm.Command)) {
		b := bound{name, base, base}
		at(&b.at)
		beyond(&b.beyond)
		bounds = append(bounds, b)
	}
	long := func(n int) string { return strings.Repeat("n", n) }

	type field[T any] = func(*fsm.Command) *T
	number := func(name string, base fsm.Command, of field[uint32], at, beyond uint32) {
		add(name, base, func(c *fsm.Command) { *of(c) = at }, func(c *fsm.Command) { *of(c) = beyond })
	}
	text := func(name string, base fsm.Command, of field[string], at int) {
		add(name, base, func(c *fsm.Command) { *of(c) = long(at) }, func(c *fsm.Command) { *of(c) = long(at + 1) })
	}
	send, many := fsm.Command{Op: fsm.OpSend, Queue: "q"}, fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: 1}
	number("delay", send, func(c *fsm.Command) *uint32 { return &c.DelaySeconds }, 604_800, 604_801)
	text("payload", send, func(c *fsm.Command) *string { return &c.Payload }, 32<<20)
	number("messages to receive", many, func(c *fsm.Command) *uint32 { return &c.Count }, 1_000, 1_001)
	number("bytes to receive", many, func(c *fsm.Command) *uint32 { return &c.MaxBytes }, 32<<20, 32<<20+1)
	text("name of a queue", fsm.Command{Op: fsm.OpCreateQueue}, func(c *fsm.Command) *string { return &c.Queue }, 128)
	text("name of a spool", fsm.Command{Op: fsm.OpCreateSpool}, func(c *fsm.Command) *string { return &c.Spool }, 128)
	text("uid", fsm.Command{Op: fsm.OpDeleteQueue, Queue: "q"}, func(c *fsm.Command) *string { return &c.UID }, 64)

	for _, op := range []fsm.Op{fsm.OpCreateQueue, fsm.OpUpdateQueue} {
		setting := func(name string, set fsm.Field, at, beyond fsm.Settings) {
			queue := map[fsm.Op]string{fsm.OpCreateQueue: "new", fsm.OpUpdateQueue: "q"}[op]
			c := fsm.Command{Op: op, Queue: queue, Patch: fsm.Patch{Set: set}}
			add(fmt.Sprintf("%s, command %d", name, op), c, func(c *fsm.Command) { c.Patch.To = at }, func(c *fsm.Command) { c.Patch.To = beyond })
		}
		setting("lease", fsm.FieldLeaseTimeout, fsm.Settings{LeaseTimeoutSeconds: 43_200}, fsm.Settings{LeaseTimeoutSeconds: 43_201})
		setting("retries", fsm.FieldMaxRetries, fsm.Settings{MaxRetries: 1_000}, fsm.Settings{MaxRetries: 1_001})
		setting("window", fsm.FieldDedupWindow, fsm.Settings{DedupWindowSeconds: 604_800}, fsm.Settings{DedupWindowSeconds: 604_801})
		setting("retention", fsm.FieldRetention, fsm.Settings{RetentionSeconds: 1_209_600}, fsm.Settings{RetentionSeconds: 1_209_601})
		setting("short retention", fsm.FieldRetention, fsm.Settings{RetentionSeconds: 60}, fsm.Settings{RetentionSeconds: 59})
		rate := func(interval, burst uint64) fsm.Settings {
			return fsm.Settings{RecvRateLimit: fsm.RateLimit{IntervalMicros: interval, Burst: burst}}
		}
		setting("interval", fsm.FieldRecvRateLimit, rate(3_600_000_000, 1), rate(3_600_000_001, 1))
		setting("burst", fsm.FieldRecvRateLimit, rate(1, 1_000_000), rate(1, 1_000_001))
		add(fmt.Sprintf("set of settings, command %d", op), fsm.Command{Op: op, Queue: "q", Patch: fsm.Patch{To: fsm.Settings{RetentionSeconds: 60}}},
			func(c *fsm.Command) { c.Patch.Set = 1<<5 - 1 }, func(c *fsm.Command) { c.Patch.Set = 1 << 5 })
	}
	add("set of caps", fsm.Command{Op: fsm.OpUpdateSpool}, func(c *fsm.Command) { c.QuotaFields = 1<<6 - 1 }, func(c *fsm.Command) { c.QuotaFields = 1 << 6 })

	document := fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in"}
	text("document", document, func(c *fsm.Command) *string { return &c.Payload }, 64<<10)
	text("name of a document", document, func(c *fsm.Command) *string { return &c.Name }, 128)
	add("kind of document", document, func(c *fsm.Command) { c.Kind = 3 }, func(c *fsm.Command) { c.Kind = 4 })
	claim := fsm.Command{Op: fsm.OpClaim, Name: "in", WindowSeconds: 1, LapseMs: 1, MaxKeys: 1}
	number("window of a claim", claim, func(c *fsm.Command) *uint32 { return &c.WindowSeconds }, 604_800, 604_801)
	number("lapse of a claim", claim, func(c *fsm.Command) *uint32 { return &c.LapseMs }, 86_400_000, 86_400_001)

	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_:-"
	for b := range 256 {
		if letter := string([]byte{byte(b)}); !strings.Contains(letters, letter) {
			add(fmt.Sprintf("letter %q", letter), fsm.Command{Op: fsm.OpCreateQueue}, func(c *fsm.Command) { c.Queue = "a" }, func(c *fsm.Command) { c.Queue = "a" + letter })
		}
	}
	return bounds
}

// A cluster that has never upgraded its log version has the same limits as BaseVersion. If the
// latest version accepts a command beyond one of those limits, Command.Needs must report that the command
// needs a later version.
func TestReleasedBounds(t *testing.T) {
	try := func(c fsm.Command, v fsm.Version) fsm.Code {
		r := newRig(t)
		r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"})
		r.ok(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "in"})
		if v > 0 {
			r.ok(fsm.AdoptRules(v, false))
		}
		return r.do(c).Code
	}
	for _, b := range releasedBounds() {
		if code := try(b.at, 0); code == fsm.CodeInvalidCommand || b.at.Needs() > fsm.BaseVersion {
			t.Errorf("%s: the release accepts it; now it is code %d, and needs version %d", b.name, code, b.at.Needs())
		}
		if code := try(b.beyond, 0); code != fsm.CodeInvalidCommand {
			t.Errorf("%s: the release refuses what is beyond its bound; now it is code %d in a cluster that has adopted nothing: have Command.Needs tell its version", b.name, code)
		}
		if code := try(b.beyond, fsm.LastVersion); code != fsm.CodeInvalidCommand && b.beyond.Needs() <= fsm.BaseVersion {
			t.Errorf("%s: it is accepted beyond the release's bound, and needs no version", b.name)
		}
	}
}

// TestReleasedBounds26 pins what log version 26 accepts. A cluster on that version rejects everything
// that BaseVersion rejects, except for the bounds that version 26 widened.
func TestReleasedBounds26(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(26, false))
	r.create("q", nil)
	widened := []string{"lease", "retries", "retention", "set of settings"}
	for _, b := range releasedBounds() {
		name, _, _ := strings.Cut(b.name, ",")
		if accepted := r.do(b.beyond).Code != fsm.CodeInvalidCommand; accepted != slices.Contains(widened, name) {
			t.Errorf("%s: accepted beyond the bound of BaseVersion: %v", b.name, accepted)
		}
	}
	beyond := fsm.Settings{LeaseTimeoutSeconds: 31_536_001, MaxRetries: 65_536, RetentionSeconds: 31_536_001}
	for _, op := range []fsm.Op{fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpUpdateThisQueue} {
		for _, set := range []fsm.Field{fsm.FieldLeaseTimeout, fsm.FieldMaxRetries, fsm.FieldRetention, 1 << 6, 1 << 7} {
			r.want(fsm.CodeInvalidCommand, fsm.Command{Op: op, Queue: "q", Patch: fsm.Patch{Set: set, To: beyond}})
		}
	}
}

// A cluster on a release's log version accepts the commands in that release's golden log. A command
// that was added since the latest release needs a new version.
func TestReleasedCommands(t *testing.T) {
	releases.Each(t, func(t *testing.T, r releases.Release) {
		log := "\n" + r.File(t, "fsm/testdata/log.golden")
		for _, named := range everyCommand() {
			switch v, known := uint8(named.c.Needs()), strings.Contains(log, "\n"+named.name+": "); {
			case known && v > r.LogVersion:
				t.Errorf("%s: the release accepts it, but it needs version %d", named.name, v)
			case !known && v <= r.LogVersion && r == releases.Latest():
				t.Errorf("%s: it is new, so it must need version %d instead of %d", named.name, r.LogVersion+1, v)
			}
		}
	})
}

// Every command that BaseVersion does not support must declare the version that it needs.
func TestEachCommandNeedsItsVersion(t *testing.T) {
	for _, named := range slices.Concat(queueCommands(), channelCommands(), spoolCommands()) {
		if v := named.c.Needs(); v > fsm.BaseVersion {
			t.Errorf("%s: the release knows it, and it needs version %d", named.name, v)
		}
	}
	for op := fsm.OpDeleteSpool + 1; op <= fsm.LastOp; op++ {
		c := fsm.Command{Op: op, Rules: fsm.LastVersion}
		if v := c.Needs(); v <= fsm.BaseVersion || v > fsm.LastVersion {
			t.Errorf("the release does not know command %d, and it needs version %d", op, v)
		}
	}
}

// TestReleasedLimits pins the limits that depend on the existing state.
func TestReleasedLimits(t *testing.T) {
	for name, tt := range map[string]struct {
		most    int
		code    fsm.Code
		command func(n int) fsm.Command
	}{
		"documents": {1_000, fsm.CodeDocumentLimit, func(n int) fsm.Command {
			return fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: fmt.Sprint(n)}
		}},
		"spools": {999, fsm.CodeSpoolLimit, func(n int) fsm.Command { return fsm.Command{Op: fsm.OpCreateSpool, Spool: fmt.Sprint(n)} }},
	} {
		r := newRig(t)
		for n := range tt.most {
			r.ok(tt.command(n))
		}
		if got := r.do(tt.command(tt.most)); got.Code != tt.code {
			t.Errorf("%s: number %d is code %d in a cluster that has adopted nothing", name, tt.most+1, got.Code)
		}
	}
}

// TestGoldenSweep pins how many expired messages the machine removes with each batch of commands. Nodes
// that removed different numbers would temporarily have different states.
func TestGoldenSweep(t *testing.T) {
	m := fsm.New()
	apply := func(nowMs int64, cs ...fsm.Command) {
		m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: nowMs, Commands: cs})
	}
	apply(1, fsm.Command{Op: fsm.OpInit, Secret: aSecret(), ClusterID: "cluster-1"}, fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
	for range 5_000 {
		apply(2, fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"})
	}
	var lines []goldenLine
	for n := range 4 {
		apply(400_000_000)
		lines = append(lines, goldenLine{fmt.Sprint("batch ", n+1), fmt.Sprintf("%016x", m.Hash())})
	}
	golden(t, "sweep.golden", lines)
}

// TestGoldenBacklog pins how many expired messages a command removes itself, in addition to those that the
// machine removes with each batch (see TestGoldenSweep).
func TestGoldenBacklog(t *testing.T) {
	m := fsm.New()
	apply := func(nowMs int64, cs ...fsm.Command) {
		m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: nowMs, Commands: cs})
	}
	apply(1, fsm.Command{Op: fsm.OpInit, Secret: aSecret(), ClusterID: "cluster-1"},
		fsm.Command{Op: fsm.OpSetQuotas, Spool: fsm.DefaultSpool, Quotas: fsm.Quotas{MaxDataBytes: 40_000}}, fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
	send, receive := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q", Payload: "x"}, fsm.Command{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: "q"}
	large := send
	large.Payload = strings.Repeat("x", 20_000)
	var lines []goldenLine
	for _, step := range []struct {
		name     string
		commands []fsm.Command
	}{{"two receives", []fsm.Command{receive, receive}}, {"a send to a spool that seems full", []fsm.Command{large}}} {
		for range 40 {
			apply(m.NowMs(), slices.Repeat([]fsm.Command{send}, 1_000)...)
		}
		apply(m.NowMs()+400_000_000, step.commands...)
		lines = append(lines, goldenLine{step.name, fmt.Sprintf("%016x", m.Hash())})
	}
	golden(t, "backlog.golden", lines)
}

// TestGoldenSession pins the effect of 30,000 commands that exercise every rule many times, in a cluster
// that has never upgraded its log version. Stored logs look like this one, and each entry must
// keep its meaning.
func TestGoldenSession(t *testing.T) { golden(t, "session.golden", session(t, 0)) }

// TestGoldenSession26 is like TestGoldenSession, for version 26. It also covers jobs,
// pauses and trace contexts, and pins the encoded results.
func TestGoldenSession26(t *testing.T) { golden(t, "session26.golden", session(t, 26)) }

// TestGoldenSession27 is like TestGoldenSession26, for version 27. It also covers the features of
// [fsm.DeliveryOptions].
func TestGoldenSession27(t *testing.T) { golden(t, "session27.golden", session(t, 27)) }

// TestGoldenSession28 adds dead-lettering at expiry.
func TestGoldenSession28(t *testing.T) { golden(t, "session28.golden", session(t, 28)) }

// TestGoldenSession29 adds tenants, and with them the scheduler.
func TestGoldenSession29(t *testing.T) { golden(t, "session29.golden", session(t, 29)) }

// TestGoldenSession30 adds releases that keep retention.
func TestGoldenSession30(t *testing.T) { golden(t, "session30.golden", session(t, 30)) }

// TestGoldenSession31 adds spared messages, probations, and tenants' turns for consumers that abandon leases.
func TestGoldenSession31(t *testing.T) { golden(t, "session31.golden", session(t, 31)) }

// TestGoldenSession32 has no topics, so TestTheLimitsOfAnOverdraft pins this version's rule.
func TestGoldenSession32(t *testing.T) { golden(t, "session32.golden", session(t, 32)) }

// TestGoldenSession33 has no SQS receives, so the tests in receive_suspect_test.go pin this version's rule.
func TestGoldenSession33(t *testing.T) { golden(t, "session33.golden", session(t, 33)) }

func TestGoldenSession34(t *testing.T) { golden(t, "session34.golden", session(t, 34)) }

func TestGoldenSession35(t *testing.T) { golden(t, "session35.golden", session(t, 35)) }

func session(t *testing.T, rules fsm.Version) []goldenLine {
	m := fsm.New()
	source := rand.NewPCG(1, 2)
	below := func(n int) int { return int(source.Uint64() % uint64(n)) }
	name := func(names ...string) string { return names[below(len(names))] }
	number := func(bounds ...uint32) uint32 { return bounds[below(len(bounds))] }
	nowMs := int64(1_700_000_000_000)
	var tokens []fsm.Token
	settings := func() fsm.Patch {
		return fsm.Patch{Set: fsm.Field(below(32)), To: fsm.Settings{
			LeaseTimeoutSeconds: number(0, 1, 5, 60), MaxRetries: number(0, 1, 3), DedupWindowSeconds: number(0, 5, 60), RetentionSeconds: number(60, 300, 3_600),
			RecvRateLimit: []fsm.RateLimit{{}, {IntervalMicros: 100_000, Burst: 3}}[below(2)],
		}}
	}
	quotas := func() fsm.Quotas {
		return fsm.Quotas{
			MaxMessages: uint64(number(0, 0, 40)), MaxDataBytes: uint64(number(0, 0, 500)), MaxDedupKeys: uint64(number(0, 0, 20)),
			MaxQueues: uint64(number(0, 0, 4)), MaxRetentionSeconds: number(0, 0, 120),
		}
	}
	ops := []fsm.Op{
		fsm.OpSend, fsm.OpSend, fsm.OpSend, fsm.OpSend, fsm.OpReceive, fsm.OpReceive, fsm.OpReceive, fsm.OpReceiveMany, fsm.OpAck, fsm.OpAck, fsm.OpNack, fsm.OpNack,
		fsm.OpRelease, fsm.OpFail, fsm.OpDiscard, fsm.OpRenew, fsm.OpRecover, fsm.OpAckAndSend, fsm.OpClaim, fsm.OpClaim, fsm.OpSettleClaim, fsm.OpReleaseClaim, fsm.OpClaimAndSend,
	}
	seldom := []fsm.Op{
		fsm.OpCreateQueue, fsm.OpCreateQueue, fsm.OpCreateQueue, fsm.OpUpdateQueue, fsm.OpDeleteQueue, fsm.OpSetQuotas, fsm.OpPutDocument, fsm.OpPutDocument, fsm.OpDeleteDocument,
		fsm.OpCreateSpool, fsm.OpUpdateSpool, fsm.OpDeleteSpool,
	}
	if rules > 0 {
		ops = append(ops, fsm.OpOpenJob, fsm.OpWork, fsm.OpWork)
		seldom = append(seldom, fsm.OpStopJob, fsm.OpUpdateThisQueue, fsm.OpResume)
	}
	if rules >= 27 {
		ops = append(ops, fsm.OpSendInOrder, fsm.OpDeadLetter, fsm.OpFail)
	}
	command := func() fsm.Command {
		op := ops[below(len(ops))]
		if below(10) == 0 {
			op = seldom[below(len(seldom))]
		}
		c := fsm.Command{
			Op: op, Spool: name(fsm.DefaultSpool, fsm.DefaultSpool, fsm.DefaultSpool, "team"), Queue: name("a", "a", "b", "c", "d", "e"), Name: name("in", "in", "out"),
			Keyed: below(2) == 0, Key: fsm.Fingerprint{byte(below(30))}, Owner: fsm.Owner{byte(below(2))}, Payload: strings.Repeat("x", below(40)),
			DelaySeconds: number(0, 0, 0, 2, 30), Count: number(1, 5), MaxBytes: number(0, 50, 1000), WindowSeconds: number(1, 10, 100), LapseMs: number(1, 4_000, 20_000),
			MaxKeys: number(2, 10), Kind: fsm.DocumentKind(1 + below(3)), Patch: settings(), Quotas: quotas(), Drain: below(2) == 0, Suspended: below(8) == 0, QuotaFields: fsm.QuotaField(below(64)),
		}
		if rules > 0 {
			c.AtMs = nowMs + int64(below(3_000))
			c.Patch.Set, c.Patch.To.Paused = c.Patch.Set|fsm.FieldPaused, below(8) == 0
			if op == fsm.OpSend && below(3) == 0 {
				c.Trace = aTrace(1)
			}
			if op == fsm.OpOpenJob || op == fsm.OpStopJob {
				c.Name, c.JobOrder = fmt.Sprint(below(100)), &fsm.JobOrder{Action: fsm.Action(1 + below(3)), State: fsm.MessageState(below(5)), To: name("", "a", "b")}
			}
		}
		if len(tokens) > 0 {
			c.Token = tokens[len(tokens)-1-below(min(len(tokens), 20))]
			if op == fsm.OpRecover || op == fsm.OpDiscard && below(2) == 0 {
				c.Token.Sort = fsm.Handle
				c.Token.Moves += number(0, 1)
			}
		}
		if rules >= 27 {
			c = withSessionOptions(c, below)
		}
		if rules >= 28 && c.Patch.Set&fsm.FieldDeadLetterQueue != 0 {
			c.Patch.Set, c.Patch.To.DeadLetterExpired = c.Patch.Set|fsm.FieldDeadLetterExpired, below(4) > 0
		}
		if rules >= 34 && below(3) == 0 {
			c.Patch.To.RetentionSeconds = 0
		}
		if rules >= 34 && below(2) == 0 {
			c.Patch.Set, c.Patch.To.DeadLetterExpired = c.Patch.Set&^fsm.FieldDeadLetterExpired, false
		}
		if rules >= 35 && (op == fsm.OpReceive || op == fsm.OpReceiveMany || op == fsm.OpRenew) {
			c.Guard = below(2) == 0
		}
		if rules >= 29 && op == fsm.OpSend && below(2) == 0 {
			tenant := name("x", "y", "z")
			if keepsGroup := rules >= 34 && below(2) == 0; keepsGroup {
				c = inTenant(c, tenant)
			} else {
				c = withTenant(c, tenant)
			}
		}
		if rules >= 30 && op == fsm.OpRelease && below(2) == 0 {
			c.KeepRetention, c.Reason = true, "busy"
		}
		return c
	}
	m.Apply(1, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{{Op: fsm.OpInit, Secret: aSecret(), ClusterID: "cluster-1"}}})
	var lines []goldenLine
	changed, results := 0, crc32.NewIEEE()
	if rules > 0 {
		m.Apply(2, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{fsm.AdoptRules(rules, true)}})
	}
	for n := range 30_000 {
		nowMs += int64(below(400))
		if below(500) == 0 {
			nowMs += 90_000
		}
		c := command()
		r := m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}})[0]
		results.Write(fsm.AppendResult(nil, &r))
		if r.Code == fsm.CodeOK {
			changed++
		}
		if c.Op == fsm.OpReceive && r.Code == fsm.CodeOK {
			tokens = append(tokens, fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves})
		}
		if n%1_000 == 999 {
			lines = append(lines, goldenLine{fmt.Sprint("after ", n+1), fmt.Sprintf("%016x", m.Hash())})
		}
	}
	if changed < 5_000 {
		t.Errorf("only %d commands did something", changed)
	}
	if rules > 0 {
		lines = append(lines, goldenLine{"results", fmt.Sprintf("%08x", results.Sum32())})
	}
	return lines
}
