package effort_test

import (
	"strconv"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	spool   = "s"
	batch   = 10 // how many messages a measured command asks for
	hour    = 3600
	startMs = 1_700_000_000_000
)

// backlog is a machine whose queue "q" has many of something. The queue's first message is leased, and its second has failed.
type backlog struct {
	m             *fsm.Machine
	nowMs         int64
	lease, handle fsm.Token
}

func (b *backlog) apply(commands ...fsm.Command) []fsm.Result {
	for i := range commands {
		if commands[i].Spool == "" {
			commands[i].Spool = spool
		}
	}
	return b.m.Apply(b.m.AppliedIndex()+1, fsm.Batch{NowMs: b.nowMs, Commands: commands})
}

func (b *backlog) repeat(n int, command func(name string) fsm.Command) {
	commands := make([]fsm.Command, 0, batch)
	for i := range n {
		if commands = append(commands, command(strconv.Itoa(i))); len(commands) == batch {
			b.apply(commands...)
			commands = commands[:0]
			b.nowMs++
		}
	}
}

func (b *backlog) receive(count uint32) (leases []fsm.Token) {
	for _, d := range b.apply(fsm.Command{Op: fsm.OpReceiveMany, Queue: "q", Count: count, PerGroup: count, MaxBytes: 1 << 20})[0].Deliveries {
		leases = append(leases, fsm.Token{Sort: fsm.Lease, Queue: d.ID.Queue, Message: d.ID.Message, Moves: d.Moves})
	}
	return leases
}

func send(group, tenant string) fsm.Command {
	envelope, _ := fsm.NewEnvelope(group, nil)
	if tenant != "" {
		envelope, _ = envelope.WithTenant(tenant)
	}
	return fsm.Command{Op: fsm.OpSend, Queue: "q", Payload: "x", Envelope: envelope}
}

func update(fields fsm.Field, to fsm.Settings) fsm.Command {
	return fsm.Command{Op: fsm.OpUpdateQueue, Queue: "q", Patch: fsm.Patch{Set: fields, To: to}}
}

func limitRetention(seconds uint32) fsm.Command {
	return fsm.Command{Op: fsm.OpUpdateSpool, QuotaFields: fsm.FieldMaxRetention, Quotas: fsm.Quotas{MaxRetentionSeconds: seconds}}
}

func claim(op fsm.Op, key string) fsm.Command {
	return fsm.Command{Op: op, Name: "c", Queue: "q", Key: fsm.FingerprintOf(key), Owner: fsm.Owner{1}, WindowSeconds: hour, LapseMs: 1000, MaxKeys: 1}
}

func newBacklog(version fsm.Version, fill func(*backlog, int), size int) *backlog {
	b := &backlog{m: fsm.New(), nowMs: startMs}
	b.apply(
		fsm.Command{Op: fsm.OpInit, ClusterID: "test"}, fsm.AdoptRules(version, true), fsm.Command{Op: fsm.OpCreateSpool},
		fsm.Command{Op: fsm.OpCreateQueue, Queue: "q"}, fsm.Command{Op: fsm.OpCreateQueue, Queue: "other"},
		update(fsm.FieldRetention|fsm.FieldDedupWindow, fsm.Settings{RetentionSeconds: hour, DedupWindowSeconds: hour}),
		fsm.Command{Op: fsm.OpCreateTopic, Topic: "t", Subscribers: &fsm.Subscribers{{Queue: "other"}, {Queue: "q"}}},
		fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "c"},
		send("", ""), send("g", ""),
	)
	leases := b.receive(2)
	b.apply(fsm.Command{Op: fsm.OpFail, Token: leases[1]})
	b.lease, b.handle = leases[0], leases[1]
	b.handle.Sort, b.handle.Moves = fsm.Handle, b.handle.Moves+1
	fill(b, size)
	b.nowMs += 10 * fsm.MaxOverlapMs // Otherwise the whole backlog would count as the last moment's traffic.
	b.apply()
	return b
}

// sending returns a way to fill a backlog with one command for each of its messages.
func sending(command func(name string) fsm.Command) func(*backlog, int) {
	return func(b *backlog, n int) { b.repeat(n, command) }
}

// settling returns a way to fill a backlog with messages that were leased, and then ended with op unless that is 0.
func settling(op fsm.Op, command func(name string) fsm.Command) func(*backlog, int) {
	return func(b *backlog, n int) {
		b.repeat(n, command)
		for range n / batch {
			for _, lease := range b.receive(batch) {
				if op != 0 {
					b.apply(fsm.Command{Op: op, Token: lease, Repeatable: true})
				}
			}
		}
	}
}

func plain(string) fsm.Command { return send("", "") }

func keyed(name string) fsm.Command {
	c := send("", "")
	c.Keyed, c.Key = true, fsm.FingerprintOf(name)
	return c
}

// prioritized gives the sends ten interleaved priorities.
func prioritized(command func(name string) fsm.Command) func(string) fsm.Command {
	return func(name string) fsm.Command {
		c := command(name)
		c.Priority = name[len(name)-1] - '0'
		return c
	}
}

var backlogs = map[string]func(*backlog, int){
	"visible messages":         sending(plain),
	"delayed messages":         sending(func(string) fsm.Command { return fsm.Command{Op: fsm.OpSend, Queue: "q", DelaySeconds: hour} }),
	"leased messages":          settling(0, plain),
	"failed messages":          settling(fsm.OpFail, plain),
	"keys and receipts":        settling(fsm.OpAck, keyed),
	"messages of one group":    sending(func(string) fsm.Command { return send("g", "") }),
	"groups":                   sending(func(name string) fsm.Command { return send(name, "") }),
	"messages of one tenant":   sending(func(string) fsm.Command { return send("", "a") }),
	"tenants":                  sending(func(name string) fsm.Command { return send("", name) }),
	"tenants that have leases": settling(0, func(name string) fsm.Command { return send("", name) }),
	"copies":                   sending(func(string) fsm.Command { return fsm.Command{Op: fsm.OpSend, Topic: "t", Payload: "x"} }),
	"channel keys": sending(func(name string) fsm.Command {
		c := claim(fsm.OpClaim, name)
		c.MaxKeys = largeBacklog
		return c
	}),
}

// recentBacklogs cannot exist before the log version [fsm.BoundedWork].
var recentBacklogs = map[string]func(*backlog, int){
	"messages behind a distant one": sending(func(name string) fsm.Command {
		c := send("g", "")
		if name == "0" {
			c.DeliverAtMs = startMs + 1000*hour*1000
		}
		return c
	}),
	"messages with progress": func(b *backlog, n int) {
		b.apply(keepResults(100 * hour))
		b.repeat(n, plain)
		for range n / batch {
			for _, lease := range b.receive(batch) {
				b.apply(fsm.Command{Op: fsm.OpReport, Token: lease, Payload: "p"})
			}
		}
	},
	"leased messages with priorities": settling(0, prioritized(plain)),
	"groups with priorities":          sending(prioritized(func(name string) fsm.Command { return send(name, "") })),
	"delayed messages with priorities": sending(prioritized(func(name string) fsm.Command {
		return fsm.Command{Op: fsm.OpSend, Queue: "q", DelaySeconds: hour * uint32(min(len(name)-1, 1))}
	})),
}

// ages says how long the cluster was down after the backlog was filled.
var ages = map[string]int64{"fresh": 0, "past their leases": hour / 2, "expired": 3 * hour}
