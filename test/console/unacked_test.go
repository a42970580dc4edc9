//go:build browser

package console

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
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
	b.press("← Queues")
	b.shows("tbody tr", `^jobs\s+finishes nothing`)

	fill(t, c, "digests", 2)
	b.await("a group has starved", `(() => {
		const parse = Response.prototype.json;
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			for (const queue of body.queues?.items ?? []) if (queue.name === 'digests') queue.stats.postponedSeconds = 60;
			return body;
		};
		return true;
	})()`)
	b.shows("tbody tr", `^digests\s+a group never runs`)
	b.screenshot("queues-in-trouble")
	b.press("Cluster")
	b.see("A debounced group does not get to run.")
	b.screenshot("cluster-in-trouble")
}

func TestTheFirstPagesNameTheQueuesThatFinishNothing(t *testing.T) {
	const stuck = 12 // more than other notices name
	node, c, _ := startNode(t)
	for i := range 25 { // These fill the first page of the list.
		fill(t, c, fmt.Sprint("idle", i), 0)
	}
	for i := range stuck {
		fill(t, c, fmt.Sprint("stuck", i), 1)
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	// The queues are made to finish nothing, and then to have waited. The page's clock stands still, so no scan gets old.
	b.await("the statistics are older", `(() => {
		const parse = Response.prototype.json, now = performance.now();
		performance.now = () => now;
		window.changes = { unackedSeconds: 60 };
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			for (const { stats } of [body, ...body.queues?.items ?? []]) if (stats?.total) Object.assign(stats, changes);
			return body;
		};
		return true;
	})()`)
	b.write("", "dev"+kb.Enter)
	b.see("Elections")
	for i := range stuck {
		b.see(fmt.Sprintf("stuck%d in spool default", i))
	}
	b.await("the consumers have stopped", `Boolean(changes = { deliverableSince: new Date(Date.now() - 3600_000).toISOString() })`)
	b.await("only the new trouble is shown", `/no consumer is active/.test(document.body.innerText) && !/none is acked/.test(document.body.innerText)`)

	b.await("the consumers are back", `Boolean(changes = { unackedSeconds: 60 })`)
	b.open("#/queues", "1 to 25 of 37")
	b.see("At least one queue finishes nothing.")
	b.screenshot("trouble-on-later-pages")
	b.press("Sort by time without an ack")
	b.see("12 of them listed")
	b.shows("tbody tr", `^stuck0\s+finishes nothing`)
}

// A queue's own page says at once that it has no consumer. The first page and the list of queues wait for a minute.
func TestQueuesWithoutAConsumer(t *testing.T) {
	node, c, _ := startNode(t)
	everyTenMinutes := &client.RateLimit{IntervalMicros: 600_000_000, Burst: 1}
	queues := []struct {
		Name          string
		ReadyFor      int // seconds
		ReceivedSince int // the seconds since the last receive, or 0 if there was none
		limit         *client.RateLimit
		unattended    bool
		justArrived   bool
	}{
		{Name: "forgotten", ReadyFor: 70, unattended: true},
		{Name: "polled", ReadyFor: 5, ReceivedSince: 3600, justArrived: true},
		{Name: "busy", ReadyFor: 3600, ReceivedSince: 5},
		{Name: "limited", ReadyFor: 3600, ReceivedSince: 630, limit: everyTenMinutes},
		{Name: "limited-deserted", ReadyFor: 3600, ReceivedSince: 670, limit: everyTenMinutes, unattended: true},
		{Name: "limited-forgotten", ReadyFor: 70, limit: everyTenMinutes, unattended: true},
	}
	for _, q := range queues {
		_, err := c.CreateQueue(t.Context(), q.Name, client.Settings{RecvRateLimit: q.limit})
		must(t, err)
		_, err = c.Send(t.Context(), q.Name, client.Message{})
		must(t, err)
	}
	ages, err := json.Marshal(queues)
	must(t, err)
	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	// The test cannot wait for minutes, so the statistics are made to have these ages.
	b.await("the statistics are older", `(() => {
		const parse = Response.prototype.json, ages = `+string(ages)+`;
		const ago = seconds => seconds ? new Date(Date.now() - 1000 * seconds).toISOString() : undefined;
		Response.prototype.json = async function () {
			const body = await parse.call(this);
			if (body.stats?.deliverableSince) body.stats.deliverableSince = ago(3600);
			for (const { name, stats } of body.queues?.items ?? []) {
				const age = ages.find(one => one.Name === name);
				Object.assign(stats, { deliverableSince: ago(age.ReadyFor), lastReceiveAt: ago(age.ReceivedSince) });
			}
			return body;
		};
		return true;
	})()`)
	b.write("", "dev"+kb.Enter)
	b.see("Messages are ready, but no consumer is active.")
	firstPage := b.text()
	b.screenshot("cluster-without-consumers")
	b.open("#/queues", "limited-forgotten no consumer")
	list := b.text()
	b.screenshot("queues-without-consumers")

	for _, q := range queues {
		b.open("#/queues/"+q.Name, "")
		b.shows("h1", "^"+q.Name+"$")
		b.count("Visible", "1")
		for place, says := range map[string]bool{
			"the first page": regexp.MustCompile(`\s` + q.Name + ` in spool`).MatchString(firstPage),
			"the list":       strings.Contains(list, "\n"+q.Name+" no consumer"),
			"its own page":   strings.Contains(b.text(), "No consumer is active."),
		} {
			if want := q.unattended || q.justArrived && place == "its own page"; says != want {
				t.Errorf("whether %s says that %s has no consumer is %t, want %t", place, q.Name, says, want)
			}
		}
	}
}
