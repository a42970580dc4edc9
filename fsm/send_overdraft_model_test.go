package fsm_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
)

// pipeline is a set of queues whose consumers pass their messages on to later ones. Queues are named by their index.
type pipeline struct {
	*trial
	t       *rapid.T
	quotas  fsm.Quotas
	outputs []fsm.Command // how each queue's consumer settles a message
	payload string
}

func (p *pipeline) do(c fsm.Command) fsm.Result {
	c.Spool = fsm.DefaultSpool
	return p.apply(p.t, fsm.Batch{Commands: []fsm.Command{c}})[0]
}

func newPipeline(t *rapid.T) *pipeline {
	p := &pipeline{trial: newTrial(t), t: t, outputs: make([]fsm.Command, rapid.IntRange(3, 7).Draw(t, "queues"))}
	p.subjects = p.subjects[:1]
	p.apply(t, fsm.Batch{Commands: []fsm.Command{fsm.AdoptRules(fsm.Overdrafts, false)}})
	last := len(p.outputs) - 1
	for i := last; i >= 0; i-- {
		name := strconv.Itoa(i)
		p.do(fsm.Command{Op: fsm.OpCreateQueue, Queue: name})
		later := rapid.IntRange(min(i+1, last), last)
		target := later.Draw(t, "target")
		targetSends := p.outputs[target].Queue != "" // Two such stages in a row do not hold a publisher back.
		switch kind := oneOf(t, "consumer", "publishes", "publishes", "sends", "acks"); {
		case i == last || i > 0 && kind == "acks":
			p.outputs[i] = fsm.Command{Op: fsm.OpAck}
		case i > 0 && kind == "sends" && !targetSends:
			p.outputs[i] = fsm.Command{Op: fsm.OpAckAndSend, Queue: strconv.Itoa(target)}
		default:
			p.outputs[i] = fsm.Command{Op: fsm.OpAckAndSend, Topic: name}
			p.do(fsm.Command{Op: fsm.OpCreateTopic, Topic: name})
			for _, to := range rapid.SliceOfNDistinct(later, 1, min(3, last-i), rapid.ID).Draw(t, "subscribers") {
				p.do(fsm.Command{Op: fsm.OpSubscribe, Topic: name, Queue: strconv.Itoa(to), Subscription: &fsm.Subscription{}})
			}
		}
	}
	quota, size := oneOf[uint64](t, "quota", 40, 1, 110), oneOf[uint64](t, "size", 1, 3)
	p.payload = strings.Repeat("x", int(size))
	p.quotas = oneOf(t, "quotas", fsm.Quotas{MaxMessages: quota}, fsm.Quotas{MaxDataBytes: quota * size}, fsm.Quotas{MaxMessages: quota, MaxDataBytes: quota * size})
	p.do(fsm.Command{Op: fsm.OpSetQuotas, Quotas: p.quotas})
	return p
}

// fill sends until the spool is full, and returns how many messages it has stored.
func (p *pipeline) fill(queue int) (stored int) {
	for p.do(send(strconv.Itoa(queue), p.payload)).Code == fsm.CodeOK {
		stored++
	}
	return stored
}

// consume handles a message, and reports whether the queue had one and whether that has left it.
func (p *pipeline) consume(queue int) (found, done bool) {
	got := p.do(recv(strconv.Itoa(queue)))
	if got.Code != fsm.CodeOK {
		return false, false
	}
	c := p.outputs[queue]
	if c.Token = withLease(c.Op, got).Token; c.Op == fsm.OpAckAndSend {
		c.Payload = p.payload
	}
	if done = p.do(c).Code == fsm.CodeOK; !done {
		p.do(withLease(fsm.OpRelease, got))
	}
	used := p.main.m.Read(0, fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool}).Spools[0]
	if quota := p.quotas.MaxMessages; quota > 0 && used.Messages > quota+quota/100+32*uint64(len(p.outputs)) {
		p.t.Fatalf("the spool holds %d messages", used.Messages)
	}
	return true, done
}

// Producers take all room at once, and the earliest stages tend to take the overdraft.
func TestPipelinesDrainAFullSpool(t *testing.T) {
	fsm.CheckProperty(t, func(t *rapid.T) {
		p := newPipeline(t)
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		backlog := p.fill(0)
		for rounds := 0; ; rounds++ {
			waiting, moved := false, false
			for queue := range p.outputs {
				for range 1 + random.IntN(200>>queue) {
					found, done := p.consume(queue)
					if waiting, moved = waiting || found, moved || done; !done {
						break
					}
					if queue == 0 {
						backlog--
					}
					if backlog > 0 {
						p.fill(random.IntN(len(p.outputs)))
					}
				}
			}
			if !waiting {
				return
			}
			if !moved || rounds > 10_000 {
				t.Fatalf("the consumers are stuck after %d rounds, with a backlog of %d", rounds, backlog)
			}
		}
	})
}
