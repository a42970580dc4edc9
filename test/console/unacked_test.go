//go:build browser

package console

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// A consumer returns every message at once, so each listed handle is outdated before the console can use it.
func TestAQueueThatFinishesNothing(t *testing.T) {
	node, _, c := startNode(t)
	fill(t, c, "jobs", 0)
	for range 3 {
		_, err := c.Send(t.Context(), "jobs", client.Message{Payload: []byte("circling")})
		must(t, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var consumer sync.WaitGroup
	defer consumer.Wait()
	defer stop()
	consumer.Go(func() {
		for ctx.Err() == nil {
			if d, _ := c.Receive(ctx, "jobs", time.Second); d != nil {
				_ = c.Postpone(ctx, d.Lease, 0, "the service is busy") // The page shows whether it worked.
			}
		}
	})
	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("Healthy")
	// The notices need a minute of deliveries, so the statistics are made to say that.
	b.await("the statistics are older", `(() => {
		const parse = Response.prototype.json;
		Response.prototype.json = async function () {
			return JSON.parse(JSON.stringify(await parse.call(this)), (name, value) => name === 'unackedSeconds' ? value + 60 : value);
		};
		return true;
	})()`)
	b.see("Messages are delivered, but none is acked.")
	b.press("jobs in spool")
	b.see("This queue finishes nothing.")
	b.shows("tbody", `(circling[^]*){3}`)
	b.see("the service is busy")

	fill(t, c, "forgotten", 1)
	b.press("← Queues")
	b.shows("tbody tr", `^jobs\s+finishes nothing`)
	b.shows("tbody tr", `^forgotten\s+no consumer`)

	fill(t, c, "digests", 2)
	b.await("a group has starved, and a queue has waited", `(() => {
		const parse = Response.prototype.json;
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			for (const queue of body.queues?.items ?? []) if (queue.name === 'digests') queue.stats.postponedSeconds = 60;
			for (const queue of body.queues?.items ?? []) if (queue.name === 'forgotten') queue.stats.deliverableSince = '2020-01-01T00:00:00Z';
			return body;
		};
		return true;
	})()`)
	b.shows("tbody tr", `^digests\s+a group never runs`)
	b.screenshot("queues-in-trouble")
	b.press("Cluster")
	b.see("A debounced group does not get to run.")
	b.see("Messages are ready, but no consumer is active.")
	b.see("forgotten in spool payments")
	b.screenshot("cluster-in-trouble")
}
