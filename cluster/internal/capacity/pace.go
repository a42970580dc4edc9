package capacity

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// messageReceiptBytes is what the receipts of a message take if it is received and acked by itself.
	messageReceiptBytes = 56
	// pacedPart is the part of the margin that the receipts of one slowed queue may come to take.
	pacedPart = 8
	// paceBurst is how far a queue may be ahead of its pace.
	paceBurst = time.Second
)

// pacer limits the rate of sends to each queue and topic. The zero value is ready for use.
type pacer struct {
	mu   sync.Mutex
	paid map[destination]time.Time // when the messages that were let through will have used up their time
}

type destination struct{ spool, queue, topic string }

// Pace returns the refusal of a send that must wait because receipts take the memory, or nil. Receipts follow from
// sends and expire by themselves, so slower sends are enough. Each queue has its own pace, so a quiet one never waits.
func (c *Monitor) Pace(cmd *fsm.Command) *Refusal {
	s := c.shortageOf(Memory)
	if s == nil || s.Receipts == 0 || !cmd.SendsMessages() {
		return nil
	}
	perWindow := max(s.margin.size/pacedPart/messageReceiptBytes, 1)
	each := fsm.RepeatWindowSeconds * time.Second / time.Duration(perWindow)
	to := destination{strings.Clone(cmd.Spool), strings.Clone(cmd.Queue), strings.Clone(cmd.Topic)} // The command's memory is reused.
	if c.pacer.take(to, each*time.Duration(max(cmd.Len(), len(cmd.Sends()))), time.Now()) {
		return nil
	}
	return s.refusal(true)
}

// take reports whether a destination may have messages that use up the given time.
func (p *pacer) take(to destination, takes time.Duration, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	ahead := max(p.paid[to].Sub(now), 0)
	if ahead > paceBurst {
		return false
	}
	if p.paid == nil {
		p.paid = make(map[destination]time.Time)
	}
	p.paid[to] = now.Add(ahead + takes)
	return true
}

// forget drops the destinations that are not ahead of their pace.
func (p *pacer) forget(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.paid, func(_ destination, paid time.Time) bool { return paid.Before(now) })
}
