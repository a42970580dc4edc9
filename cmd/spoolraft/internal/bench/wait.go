package bench

import (
	"bytes"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

// sendStamped sends a message that carries its scheduled time.
func (c *client) sendStamped(due time.Time) {
	payload := bytes.Clone(c.payload)
	appendStamp(payload[:0], c.run.seed, due.Sub(c.run.start))
	c.prepareSend(payload)
	if _, ok := c.measured(1, due, 0, 201); ok {
		c.run.sent.Add(1)
	}
}

// receiverWait is how long one receive waits.
const receiverWait = 20 * time.Second

// receive receives and acks one message at a time until the run ends.
func (c *client) receive() {
	for c.ctx.Err() == nil {
		c.prepareReceive(receiverWait)
		res, err := c.call(c.request, receiverWait)
		now := time.Now()
		switch {
		case c.ctx.Err() != nil || err == nil && res.status == 204:
			continue
		case err != nil || res.status != 200:
			c.receiveFailed(now, res, err)
			continue
		}
		since, ours := readStamp(res.body, c.run.seed)
		c.prepareAck(res.lease)
		if ours {
			due := c.run.start.Add(since)
			c.shard.latency(0, due, now.Sub(due))
			c.shard.success(due, 1)
		}
		if _, ok := c.measured(2, now, 0, 204); ok && ours {
			c.run.received.Add(1)
		}
	}
}

func (c *client) receiveFailed(now time.Time, res response, err error) {
	kind := ""
	if err != nil {
		kind = err.Error()
	} else {
		kind = responseKind(res)
	}
	c.shard.failure(now, "receive: "+kind, 1)
	sleep.For(c.run.ctx, reconnectPause)
}
