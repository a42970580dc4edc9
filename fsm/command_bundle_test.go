package fsm_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// bundleCommands returns the bundles that the golden files contain. A bundle is a single command that
// carries many sends or many acks (see [fsm.Bundled]). These bundles need log version 28, and take effect
// only if they are applied after tenantCommands.
func bundleCommands() []namedCommand {
	plain := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "wide", Payload: "p"}
	full := plain
	full.Keyed, full.Key, full.DelaySeconds, full.Trace, full.Envelope = true, fsm.Fingerprint{3}, 5, aTrace(1), envelope("", map[string]string{"a": "b"})
	ack := fsm.Command{Op: fsm.OpAck, Spool: fsm.DefaultSpool, Token: fsm.Token{Sort: fsm.Lease, Queue: goldenTopicNumber + 1, Message: 1, Moves: 1}}
	repeatable := ack
	repeatable.Token.Message, repeatable.Repeatable = 3, true
	return []namedCommand{
		{"bundle of sends", throughTheLog(fsm.Batch{Commands: []fsm.Command{mustBundle(plain, full)}}, false).Commands[0]},
		{"bundle of acks", throughTheLog(fsm.Batch{Commands: []fsm.Command{mustBundle(ack, repeatable)}}, false).Commands[0]},
	}
}

func mustBundle(commands ...fsm.Command) fsm.Command {
	c, ok := fsm.Bundled(commands, fsm.MaxPayloadBytes)
	if !ok {
		panic("the commands form no bundle")
	}
	return c
}

// throughTheLog encodes and decodes a batch.
func throughTheLog(b fsm.Batch, shared bool) (decoded fsm.Batch) {
	data, text := fsm.AppendBatch(nil, b), ""
	if shared {
		text = string(data)
	}
	if err := decoded.Decode(data, text); err != nil {
		panic(err)
	}
	return decoded
}

// resultsOfBundle returns a result for each of the n commands in a bundle.
func resultsOfBundle(t rapid.TB, r fsm.Result, n int) (results []fsm.Result) {
	if r.Code != fsm.CodeOK {
		return slices.Repeat([]fsm.Result{r}, n)
	}
	outcomes := make([]fsm.Outcome, n)
	if err := r.Unbundle(outcomes); err != nil {
		t.Fatal(err)
	}
	for _, o := range outcomes {
		results = append(results, o.Result)
	}
	return results
}

// One machine applies bundles, and a second machine applies the same commands one by one. Both must give
// the same results. Other tests compare single commands with the reference model.
func TestABundleIsLikeItsCommands(t *testing.T) {
	setup := fsm.Batch{NowMs: startMs, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c"}, fsm.AdoptRules(fsm.LastVersion, true),
		{Op: fsm.OpCreateTopic, Spool: fsm.DefaultSpool, Topic: "q"},
	}}
	fsm.CheckProperty(t, func(t *rapid.T) {
		bundled, plain, nowMs := fsm.New(), fsm.New(), int64(startMs)
		bundled.Apply(1, setup)
		plain.Apply(1, setup)
		var leases []fsm.Token
		for index := range uint64(12) {
			var together, apart []fsm.Command
			for range rapid.IntRange(1, 5).Draw(t, "requests") {
				commands := drawRequest(t, leases)
				c, ok := fsm.Bundled(commands, fsm.MaxPayloadBytes)
				if ok != (len(commands) > 1) {
					t.Fatalf("%d commands form a bundle: %t", len(commands), ok)
				} else if !ok {
					c = commands[0]
				}
				together, apart = append(together, c), append(apart, commands...)
			}
			nowMs += rapid.SampledFrom([]int64{0, 1, 900, 3_000}).Draw(t, "pause")
			batch := throughTheLog(fsm.Batch{NowMs: nowMs, Commands: together}, rapid.Bool().Draw(t, "shared"))
			flat := throughTheLog(fsm.Batch{NowMs: nowMs, Commands: apart}, false)
			if !reflect.DeepEqual(batch.Unbundled(), flat) || !slices.Equal(slices.Collect(batch.Texts()), slices.Collect(flat.Texts())) {
				t.Fatal("the log gives back other commands or texts")
			}
			var got []fsm.Result
			for i, r := range bundled.Apply(index+2, batch) {
				if n := together[i].Len(); n > 1 {
					got = append(got, resultsOfBundle(t, r, n)...)
				} else {
					got = append(got, r)
				}
			}
			for i, want := range plain.Apply(index+2, flat) {
				if !reflect.DeepEqual(got[i], want) {
					t.Fatalf("%s has the result %+v, want %+v", show(apart[i]), got[i], want)
				}
				for _, d := range want.Deliveries {
					leases = append(leases, fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves})
				}
			}
			if bundled.Hash() != plain.Hash() || bundled.PayloadSizes() != plain.PayloadSizes() || bundled.Reserve() != plain.Reserve() {
				t.Fatal("the states differ")
			}
			if rapid.Bool().Draw(t, "snapshot") {
				bundled.Image()
			}
		}
	})
}

// drawRequest returns a single command, or commands that form a bundle.
func drawRequest(t *rapid.T, leases []fsm.Token) (commands []fsm.Command) {
	c := fsm.Command{Spool: fsm.DefaultSpool, Queue: rapid.SampledFrom([]string{"q", "q", "q", "other"}).Draw(t, "queue")}
	size := rapid.SampledFrom([]int{1, 2, 5, 33, 70}).Draw(t, "size")
	switch kind := rapid.SampledFrom([]string{"send", "send", "send", "receive", "receive", "ack", "ack", "create", "create", "other"}).Draw(t, "kind"); {
	case kind == "send":
		var call *fsm.Call
		if seldom(t, "call", 2) {
			call = callOf(fsm.Ticket{Cluster: fsm.ClusterHash("c")}, "s", oneOf[uint64](t, "number", 1, 2, 3))
		}
		firstItem := oneOf[uint16](t, "first item", 0, 0, 3)
		for range size {
			send := c
			send.Op, send.Payload = fsm.OpSend, strings.Repeat("p", rapid.SampledFrom([]int{0, 3, 200}).Draw(t, "bytes"))
			switch key := rapid.ByteMax(60).Draw(t, "key"); {
			case key < 50:
				send.Keyed, send.Key = true, fsm.Fingerprint{key}
			case key < 53:
				send.DelaySeconds = []uint32{1, fsm.MaxDelaySeconds, fsm.MaxDelaySeconds + 1}[key-50]
			case key < 56:
				send.Trace, send.Envelope = aTrace(1), envelope("", map[string]string{"a": "b"})
			}
			if call != nil {
				send.Call, send.CallItem = call, firstItem+uint16(len(commands))
			}
			commands = append(commands, send)
		}
		return commands
	case kind == "ack" && len(leases) > 0:
		queue := rapid.SampledFrom(leases).Draw(t, "lease").Queue
		for range size {
			ack := fsm.Command{Op: fsm.OpAck, Spool: c.Spool, Token: rapid.SampledFrom(leases).Draw(t, "lease"), Repeatable: seldom(t, "repeatable", 3)}
			ack.Token.Queue = queue
			commands = append(commands, ack)
		}
		return commands
	case kind == "receive":
		c.Op, c.Count, c.MaxBytes = fsm.OpReceiveMany, uint32(size), 1<<20
	case kind == "other":
		c = rapid.SampledFrom([]fsm.Command{
			{Op: fsm.OpDeleteQueue, Spool: c.Spool, Queue: c.Queue, Drain: true},
			{Op: fsm.OpSend, Spool: c.Spool, Topic: "q"},
			{Op: fsm.OpSetQuotas, Spool: c.Spool, Quotas: fsm.Quotas{MaxMessages: 40, MaxDedupKeys: 30}},
			{Op: fsm.OpSetQuotas, Spool: c.Spool, Suspended: true},
			{Op: fsm.OpSetQuotas, Spool: c.Spool},
		}).Draw(t, "command")
	default:
		settings := fsm.DefaultSettings()
		settings.DedupWindowSeconds, settings.LeaseTimeoutSeconds = 5, 4
		c.Op, c.Patch = fsm.OpCreateQueue, fsm.FullPatch(settings)
	}
	return []fsm.Command{c}
}

// Some commands must never be bundled. The code for long polls, the memory budget and topics assumes that
// a bundle does not contain them.
func TestWhatFormsNoBundle(t *testing.T) {
	first := fsm.Command{Op: fsm.OpSend, Spool: "s", Queue: "q", Payload: "p"}
	for name, change := range map[string]func(*fsm.Command){
		"another spool":     func(c *fsm.Command) { c.Spool = "other" },
		"another queue":     func(c *fsm.Command) { c.Queue = "other" },
		"another operation": func(c *fsm.Command) { c.Op = fsm.OpAck },
		"a topic":           func(c *fsm.Command) { c.Topic = "t" },
		"a group":           func(c *fsm.Command) { c.Envelope = fullEnvelope },
		"a tenant":          func(c *fsm.Command) { *c = withTenant(*c, "acme") },
		"an attempt number": func(c *fsm.Command) { c.Keyed, c.Attempt = true, 1 },
		"a call of its own": func(c *fsm.Command) { c.Call, c.CallItem = &fsm.Call{}, 1 },
		"too much data":     func(c *fsm.Command) { c.Payload = strings.Repeat("p", 1_000) },
	} {
		second := first
		change(&second)
		if _, ok := fsm.Bundled([]fsm.Command{first, second}, 1_000); ok {
			t.Errorf("a send with %s was bundled", name)
		}
	}
	if _, ok := fsm.Bundled([]fsm.Command{{Op: fsm.OpAck, Token: fsm.Token{Queue: 1}}, {Op: fsm.OpAck, Token: fsm.Token{Queue: 2}}}, 1_000); ok {
		t.Error("acks in two queues were bundled")
	}
	if _, ok := fsm.Bundled(slices.Repeat([]fsm.Command{first}, fsm.MaxBundled+1), 1<<20); ok {
		t.Error("too many sends were bundled")
	}
}

// Decoding an entry does not check the commands in a bundle, so the machine must cope with any content.
func TestADamagedBundleHasAResultForEachCommand(t *testing.T) {
	entry := fsm.AppendBatch(nil, fsm.Batch{NowMs: 2, Commands: []fsm.Command{mustBundle(keyed(1, "a"), keyed(2, "b"), keyed(3, "c"))}})
	invalid := 0
	for at := range entry {
		for _, b := range []byte{0, byte(fsm.OpAck), byte(fsm.OpSendMany), byte(fsm.OpSend) | 0x80, 0xff} {
			damaged := slices.Clone(entry)
			damaged[at] = b
			batch, err := fsm.DecodeBatch(damaged)
			if err != nil || len(batch.Commands) != 1 || batch.Commands[0].Op != fsm.OpSendMany {
				continue
			}
			m := started(t)
			m.Apply(2, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(fsm.LastVersion, false)}})
			results := resultsOfBundle(t, m.Apply(3, batch)[0], batch.Commands[0].Len())
			if results[0].Code == fsm.CodeOK && results[len(results)-1].Code == fsm.CodeInvalidCommand {
				invalid++
			}
		}
	}
	if invalid == 0 {
		t.Error("no damage affected only the later commands of the bundle")
	}
}
