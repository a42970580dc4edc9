package fsm_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// started returns a machine with one queue, whose deduplication window is a week.
func started(tb testing.TB) *fsm.Machine {
	tb.Helper()
	m := fsm.New()
	for i, r := range m.Apply(1, fsm.Batch{NowMs: 1, Commands: []fsm.Command{
		{Op: fsm.OpInit, ClusterID: "c", Secret: fsm.Secret{1}},
		{Op: fsm.OpCreateQueue, Spool: "default", Queue: "q", Patch: fsm.FullPatch(weekly())},
	}}) {
		if r.Code != fsm.CodeOK {
			tb.Fatalf("command %d: code %d", i, r.Code)
		}
	}
	return m
}

// weekly returns queue settings with a deduplication window of a week.
func weekly() fsm.Settings {
	s := fsm.DefaultSettings()
	s.DedupWindowSeconds = fsm.MaxDedupWindowSeconds
	return s
}

// keyed returns a send whose key is derived from n.
func keyed(n uint64, payload string) fsm.Command {
	c := fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "q", Keyed: true, Payload: payload}
	c.Key = fsm.FingerprintOf(string(binary.BigEndian.AppendUint64(nil, n)))
	return c
}

// BenchmarkSend measures a keyed send to a machine that already holds many messages, in the
// same queue or in others.
func BenchmarkSend(b *testing.B) {
	for _, held := range []struct {
		what                   string
		messages, keys, queues int
	}{
		{what: "nothing"},
		{what: "10k messages", messages: 10_000},
		{what: "100k messages", messages: 100_000},
		{what: "1M messages", messages: 1_000_000},
		{what: "5M messages", messages: 5_000_000},
		{what: "10k keys", keys: 10_000},
		{what: "100k keys", keys: 100_000},
		{what: "1M keys", keys: 1_000_000},
		{what: "10M keys", keys: 10_000_000},
		{what: "100 queues", queues: 100},
		{what: "10k queues", queues: 10_000},
	} {
		b.Run(held.what, func(b *testing.B) {
			m := started(b)
			n := stock(m, 0, held.messages, false)
			n = stock(m, n, held.keys, true)
			batch := fsm.Batch{NowMs: int64(n), Commands: make([]fsm.Command, 64)}
			for i := range held.queues {
				name := strconv.Itoa(i)
				c := []fsm.Command{{Op: fsm.OpCreateQueue, Spool: "default", Queue: name, Patch: fsm.FullPatch(weekly())}, keyed(0, payload)}
				c[1].Queue = name
				m.Apply(n, fsm.Batch{NowMs: int64(n), Commands: c})
			}
			runtime.GC()
			b.ReportAllocs()
			for b.Loop() {
				for i := range batch.Commands {
					n++
					batch.Commands[i] = keyed(n, payload)
					if held.queues > 0 {
						batch.Commands[i].Queue = strconv.Itoa(int(n*7919) % held.queues)
					}
				}
				m.Apply(n, batch)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/64, "ns/send")
		})
	}
}

var payload = strings.Repeat("x", 256)

// stock sends count keyed messages, numbered from n, and returns the next unused number. If keysOnly is
// set, it discards the messages again, so that only their keys remain.
func stock(m *fsm.Machine, n uint64, count int, keysOnly bool) uint64 {
	for end := n + uint64(count); n < end; {
		var sends, discards []fsm.Command
		for ; n < end && len(sends) < 4096; n++ {
			sends = append(sends, keyed(n, strings.Clone(payload)))
		}
		for _, r := range m.Apply(n, fsm.Batch{NowMs: int64(n), Commands: sends}) {
			handle := fsm.Token{Sort: fsm.Handle, Queue: r.ID.Queue, Message: r.ID.Message}
			discards = append(discards, fsm.Command{Op: fsm.OpDiscard, Spool: "default", Token: handle})
		}
		if keysOnly {
			m.Apply(n, fsm.Batch{NowMs: int64(n), Commands: discards})
		}
	}
	return n
}

// BenchmarkCycle measures a keyed send, a receive and an ack, in an empty queue and in one with
// a backlog. Each cycle takes the oldest message.
func BenchmarkCycle(b *testing.B) {
	for _, backlog := range []int{0, 1_000_000} {
		b.Run(fmt.Sprintf("backlog=%d", backlog), func(b *testing.B) {
			m := started(b)
			n := stock(m, 0, backlog, false)
			b.ReportAllocs()
			for b.Loop() {
				n++
				m.Apply(n, fsm.Batch{NowMs: int64(n), Commands: []fsm.Command{keyed(n, payload)}})
				r := m.Apply(n, fsm.Batch{NowMs: int64(n), Commands: []fsm.Command{{Op: fsm.OpReceive, Spool: "default", Queue: "q"}}})[0]
				lease := fsm.Token{Sort: fsm.Lease, Queue: r.ID.Queue, Message: r.ID.Message, Moves: r.Moves}
				if r = m.Apply(n, fsm.Batch{NowMs: int64(n), Commands: []fsm.Command{{Op: fsm.OpAck, Spool: "default", Token: lease}}})[0]; r.Code != fsm.CodeOK {
					b.Fatal(r.Code)
				}
			}
		})
	}
}

// BenchmarkReceiveMany compares one command for 100 messages with 100 commands.
func BenchmarkReceiveMany(b *testing.B) {
	const n = 100
	single := fsm.Command{Op: fsm.OpReceive, Spool: "default", Queue: "q"}
	many := fsm.Command{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: n, MaxBytes: 1 << 20}
	for _, how := range []struct {
		name string
		cs   []fsm.Command
	}{{"one command", []fsm.Command{many}}, {"100 commands", slices.Repeat([]fsm.Command{single}, n)}} {
		b.Run(how.name, func(b *testing.B) {
			m := started(b)
			sends := make([]fsm.Command, n)
			for i := range sends {
				sends[i] = fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "q", Payload: strings.Repeat("x", 256)}
			}
			nowMs := int64(0)
			b.ReportAllocs()
			for b.Loop() {
				b.StopTimer()
				nowMs++
				m.Apply(1, fsm.Batch{NowMs: nowMs, Commands: sends})
				b.StartTimer()
				entry, err := fsm.DecodeBatch(fsm.AppendBatch(nil, fsm.Batch{NowMs: nowMs, Commands: how.cs}))
				if err != nil {
					b.Fatal(err)
				}
				m.Apply(1, entry)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/message")
		})
	}
}

// BenchmarkMemory reports the memory overhead of a message and of a remembered key.
func BenchmarkMemory(b *testing.B) {
	const n = 1_000_000
	send := fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "q"}
	later, many := send, fsm.Command{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: 1000, MaxBytes: 1}
	later.DelaySeconds = 1
	for _, kind := range []struct {
		name string
		fill func(*fsm.Machine)
	}{
		{"message", func(m *fsm.Machine) { repeat(m, send, n) }},
		{"message whose payload is moved", func(m *fsm.Machine) {
			repeat(m, send, n)
			for run := range m.Image().Oldest() {
				m.Move(run, brokenDisk{}, 0)
			}
		}},
		{"message received once", func(m *fsm.Machine) { repeat(m, send, n); repeat(m, many, n/1000) }},
		{"message delayed", func(m *fsm.Machine) { repeat(m, later, n) }},
		{"message moved after it failed", func(m *fsm.Machine) {
			m.Apply(1, fsm.Batch{Commands: []fsm.Command{
				fsm.AdoptRules(fsm.LastVersion, false), {Op: fsm.OpUpdateQueue, Spool: "default", Queue: "q", Patch: fsm.Patch{Set: fsm.FieldMaxRetries}},
			}})
			repeat(m, send, n)
			repeat(m, many, n/1000)
			m.Apply(1, fsm.Batch{NowMs: m.NowMs() + 30_000, Commands: []fsm.Command{
				{Op: fsm.OpCreateQueue, Spool: "default", Queue: "to"},
				{Op: fsm.OpOpenJob, Spool: "default", Queue: "q", Name: "away", JobOrder: &fsm.JobOrder{Action: fsm.ActionMove, To: "to"}},
			}})
			repeat(m, fsm.Command{Op: fsm.OpWork, Spool: "default", Queue: "q", Count: 1000}, n/1000)
		}},
		{"key", func(m *fsm.Machine) { stock(m, 0, n, true) }},
	} {
		b.Run(kind.name, func(b *testing.B) {
			for b.Loop() {
				before := liveBytes()
				m := started(b)
				kind.fill(m)
				b.ReportMetric(float64(liveBytes()-before)/n, "B/item")
				runtime.KeepAlive(m)
			}
		})
	}
}

// repeat applies a command n times, a few at each millisecond.
func repeat(m *fsm.Machine, c fsm.Command, n int) {
	for ; n > 0; n -= 10 {
		m.Apply(1, fsm.Batch{NowMs: m.NowMs() + 1, Commands: slices.Repeat([]fsm.Command{c}, min(n, 10))})
	}
}

// liveBytes returns the size of the live heap.
func liveBytes() int64 {
	var s runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&s)
	return int64(s.HeapAlloc)
}

// BenchmarkListFailed measures listing the one failed message among a million waiting ones.
func BenchmarkListFailed(b *testing.B) {
	m := started(b)
	apply := func(c fsm.Command, times int) fsm.Result {
		c.Spool = fsm.DefaultSpool
		return m.Apply(m.AppliedIndex()+1, fsm.Batch{NowMs: 1, Commands: slices.Repeat([]fsm.Command{c}, times)})[0]
	}
	for range 1000 {
		apply(send("q", "x"), 1000)
	}
	apply(withLease(fsm.OpFail, apply(recv("q"), 1)), 1)
	for b.Loop() {
		if a := m.Read(1, fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: "q", State: fsm.StateFailed, Limit: 50}); len(a.Messages) != 1 {
			b.Fatalf("%+v", a)
		}
	}
}

// BenchmarkBatch measures how long it takes to decode and apply the log entries of clients that send,
// receive and ack 1,000 messages at a time.
func BenchmarkBatch(b *testing.B) {
	const size, clients = 1000, 8
	var (
		batch   fsm.Batch
		results []fsm.Result
		n       uint64
	)
	commands := make([]fsm.Command, size)
	apply := func(b *testing.B, m *fsm.Machine, commands []fsm.Command) {
		entry := fsm.AppendBatch(make([]byte, 0, 300*len(commands)), fsm.Batch{NowMs: int64(n / size), Commands: commands})
		text := string(entry)
		b.StartTimer()
		if err := batch.Decode(entry, text); err != nil {
			b.Fatal(err)
		}
		results = m.ApplyInto(results, n, batch)
		b.StopTimer()
		if code := results[len(results)-1].Code; code != fsm.CodeOK {
			b.Fatal(code)
		}
	}
	start := func(b *testing.B) *fsm.Machine {
		b.StopTimer()
		m := started(b)
		m.Apply(2, fsm.Batch{NowMs: 1, Commands: []fsm.Command{fsm.AdoptRules(fsm.LastVersion, true)}})
		return m
	}
	fill := func(b *testing.B, m *fsm.Machine, batches int) {
		for range batches {
			for i := range commands {
				n++
				commands[i] = keyed(n, payload)
			}
			apply(b, m, commands)
		}
	}
	report := func(b *testing.B) { b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/size, "ns/message") }
	b.Run("fill", func(b *testing.B) {
		fill(b, start(b), b.N)
		report(b)
	})
	b.Run("drain", func(b *testing.B) {
		m := start(b)
		fill(b, m, b.N+clients)
		receive := func() []fsm.Delivery {
			n += size
			apply(b, m, []fsm.Command{{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: size, MaxBytes: 1 << 20}})
			return results[0].Deliveries
		}
		var leased [clients][]fsm.Delivery
		for i := range leased {
			leased[i] = receive()
		}
		b.ResetTimer()
		for round := range b.N {
			client := round * 3 % clients // Clients finish out of order.
			for i, d := range leased[client] {
				commands[i] = fsm.Command{Op: fsm.OpAck, Spool: "default", Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}}
			}
			apply(b, m, commands)
			leased[client] = receive()
		}
		report(b)
	})
}

// BenchmarkBundles measures the cost per message of filling a backlog and then draining it with bundles,
// which are single commands that send or ack 1,000 messages. The cost includes decoding the log entries.
func BenchmarkBundles(b *testing.B) {
	const backlog, leasedAtOnce = 2_000, 8 // Both are counted in bundles.
	var m *fsm.Machine
	var entry fsm.Batch
	index, commands := uint64(1), make([]fsm.Command, fsm.MaxBundled)
	apply := func(c fsm.Command) fsm.Result {
		index++
		data := fsm.AppendBatch(nil, fsm.Batch{NowMs: int64(index), Commands: []fsm.Command{c}})
		text := string(data)
		b.StartTimer()
		defer b.StopTimer()
		if err := entry.Decode(data, text); err != nil {
			b.Fatal(err)
		}
		return m.Apply(index, entry)[0]
	}
	b.StopTimer()
	var filling time.Duration
	for range b.N {
		m = started(b)
		apply(fsm.AdoptRules(fsm.LastVersion, true))
		apply(fsm.Command{Op: fsm.OpUpdateQueue, Spool: "default", Queue: "q", Patch: fsm.Patch{Set: fsm.FieldLeaseTimeout, To: fsm.Settings{LeaseTimeoutSeconds: 300}}})
		filling -= b.Elapsed()
		for n := range backlog {
			for i := range commands {
				commands[i] = keyed(uint64(n*len(commands)+i), payload)
			}
			sends, _ := fsm.Bundled(commands, fsm.MaxPayloadBytes)
			apply(sends)
		}
		filling += b.Elapsed()
		for range backlog / leasedAtOnce {
			var leased [leasedAtOnce]fsm.Result
			for i := range leased {
				leased[i] = apply(fsm.Command{Op: fsm.OpReceiveMany, Spool: "default", Queue: "q", Count: fsm.MaxBundled, MaxBytes: fsm.MaxPayloadBytes})
			}
			for _, r := range slices.Backward(leased[:]) {
				for i, d := range r.Deliveries {
					commands[i] = fsm.Command{Op: fsm.OpAck, Spool: "default", Token: fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves}}
				}
				acks, _ := fsm.Bundled(commands, fsm.MaxPayloadBytes)
				apply(acks)
			}
		}
		if left := m.PayloadSizes().InMemory; left != 0 {
			b.Fatalf("%d bytes are left", left)
		}
	}
	messages := float64(b.N * backlog * len(commands))
	b.ReportMetric(float64(filling)/messages, "ns/send")
	b.ReportMetric(float64(b.Elapsed()-filling)/messages, "ns/receive+ack")
}
