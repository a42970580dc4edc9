//go:build browser

package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// movableClock lets a test advance the time of the nodes that it starts afterwards.
type movableClock struct {
	t     *testing.T
	file  string
	ahead time.Duration
}

func newMovableClock(t *testing.T) *movableClock {
	file := filepath.Join(t.TempDir(), "offset")
	t.Setenv("SPOOLRAFT_TEST_CLOCK_OFFSET_FILE", file)
	return &movableClock{t: t, file: file}
}

func (m *movableClock) pass(c *client.Client, queue string, d time.Duration) {
	m.t.Helper()
	m.ahead += d
	then := time.Now().Add(m.ahead)
	must(m.t, os.WriteFile(m.file+".new", fmt.Append(nil, m.ahead.Milliseconds()), 0o600))
	must(m.t, os.Rename(m.file+".new", m.file))
	await.Until(m.t, "the node's time has moved", func() bool {
		q, err := c.QueueCounts(m.t.Context(), queue)
		return err == nil && q.Stats.SampledAt.After(then)
	})
}

// stalledQueue sets up one queue of a test.
type stalledQueue struct {
	t    *testing.T
	c    *client.Client
	name string
}

func (q stalledQueue) send(n int, m client.Message) stalledQueue {
	q.t.Helper()
	batch := make([]client.Message, n)
	for i := range batch {
		batch[i] = m
		batch[i].Payload = fmt.Appendf(nil, `{"order":"order-%d","items":["two lamps"]}`, 1000+i)
	}
	_, err := q.c.SendBatch(q.t.Context(), q.name, batch)
	must(q.t, err)
	return q
}

func (q stalledQueue) lease() string {
	q.t.Helper()
	d, err := q.c.Receive(q.t.Context(), q.name, 10*time.Second)
	if d == nil {
		q.t.Fatalf("%s delivers nothing: %v", q.name, err)
	}
	return d.Lease
}

// stall is a queue with one cause. Its steps run three minutes apart.
type stall struct {
	name, label, explanation string
	settings                 client.Settings
	first, second            func(stalledQueue)
}

func stalls(t *testing.T) []stall {
	ctx := t.Context()
	plain := client.Message{}
	inGroup := client.Message{Group: "acme"}
	hourLong := client.Settings{LeaseTimeoutSeconds: new(3600)}
	endless := client.Settings{LeaseTimeoutSeconds: new(0)}
	backoff := &client.RetryBackoff{InitialSeconds: 3600, MaxSeconds: 3600}
	postponeGroup := func(q stalledQueue) { q.send(1, client.Message{Group: "acme", Delay: 5 * time.Second}) }
	return []stall{
		{"invoices", "Group behind a lease", "It holds up 199 messages", endless, func(q stalledQueue) { q.send(200, inGroup).lease() }, nil},
		{"ledger", "Group blocked by a failure", "1 ordered group is blocked.", hourLong, func(q stalledQueue) { must(t, q.c.Fail(ctx, q.send(9, inGroup).lease())) }, nil},
		{"shipments", "Group behind a delay", "for retry 1. It holds up 8 messages", client.Settings{RetryBackoff: backoff},
			func(q stalledQueue) { must(t, q.c.Nack(ctx, q.send(9, inGroup).lease())) }, nil},
		{"exports", "Long lease", "Its lease never expires.", endless, func(q stalledQueue) { q.send(1, plain).lease() }, nil},
		{"emails", "No consumer", "No consumer is active.", hourLong, func(q stalledQueue) { q.send(40, plain) }, nil},
		{"videos", "Consumers behind", "Messages wait for a free consumer.", client.Settings{LeaseTimeoutSeconds: new(600)}, func(q stalledQueue) { q.send(12, plain).lease() }, nil},
		{"videos", "Passed by priorities", "Messages with a higher priority go first.", client.Settings{LeaseTimeoutSeconds: new(600)}, func(q stalledQueue) { q.send(2, client.Message{Priority: 5}) }, nil},
		{"refunds", "Paused", "This queue is paused.", client.Settings{Paused: new(true)}, func(q stalledQueue) { q.send(5, plain) }, nil},
		{"sms", "Rate limit", "The queue delivers one every 1h", client.Settings{RecvRateLimit: &client.RateLimit{IntervalMicros: 3600e6, Burst: 1}},
			func(q stalledQueue) { must(t, q.c.Ack(ctx, q.send(30, plain).lease())) }, nil},
		{"reports", "Tenant limit", "The tenant acme has 1 message in flight", client.Settings{LeaseTimeoutSeconds: new(3600), TenantConcurrency: new(1)},
			func(q stalledQueue) { q.send(7, client.Message{Tenant: "acme"}).lease() }, nil},
		{"labels", "Failed messages", "1 message has failed.", hourLong, func(q stalledQueue) { must(t, q.c.Fail(ctx, q.send(1, plain).lease())) }, nil},
		{"payments-dead", "Dead letters", "This queue holds dead letters.", hourLong, func(q stalledQueue) {
			_, err := q.c.CreateQueue(ctx, "payments", client.Settings{DeadLetterQueue: &q.name})
			must(t, err)
			q.name = "payments"
			must(t, q.c.Fail(ctx, q.send(1, plain).lease()))
		}, nil},
		{"imports", "Dead-letter queue missing", "The dead-letter queue gone does not exist.", client.Settings{DeadLetterQueue: new("gone")},
			func(q stalledQueue) { must(t, q.c.DeleteQueue(ctx, "gone", "")) }, nil},
		{"webhooks", "Waiting to retry", "Messages wait for their next attempt.", client.Settings{RetryBackoff: backoff},
			func(q stalledQueue) { must(t, q.c.Nack(ctx, q.send(1, plain).lease())) }, nil},
		{"reminders", "Delayed", "The queue has 3 delayed messages.", hourLong, func(q stalledQueue) { q.send(3, client.Message{Delay: time.Hour}) }, nil},
		{"reminders", "Draining", "This queue is draining.", hourLong, func(q stalledQueue) { must(t, q.c.DrainQueue(ctx, q.name, "")) }, nil},
		{"scans", "Finishes nothing", "This queue finishes nothing.", client.Settings{LeaseTimeoutSeconds: new(60), RetryBackoff: backoff},
			func(q stalledQueue) {
				must(t, q.c.Settle(ctx, client.Settle{Op: client.OpNack, Lease: q.send(1, plain).lease(), Backoff: new(time.Duration(0))}))
			}, func(q stalledQueue) { q.lease() }},
		{"scans", "Leases keep expiring", "may be crashing its consumers", hourLong, func(stalledQueue) {}, nil},
		{"digests", "A group never runs", "New sends have postponed the group acme", client.Settings{Coalesce: new("debounce"), DeadLetterQueue: new("payments-dead"), DedupWindowSeconds: new(60)},
			postponeGroup, postponeGroup},
	}
}

func createIdleQueues(t *testing.T, c *client.Client, n int) {
	var makers sync.WaitGroup
	for first := range 20 {
		makers.Go(func() {
			for i := first; i < n; i += 20 {
				if _, err := c.CreateQueue(t.Context(), fmt.Sprintf("customer-%04d", i), client.Settings{}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	makers.Wait()
}

func TestATeamSeesEveryCauseAndFreesALease(t *testing.T) {
	clock := newMovableClock(t)
	keys := keyFile(t, "dev\nteam scopes=send,receive,read spools=payments\nsupport scopes=read,peek spools=payments\n")
	node, _, c := startNode(t, "--insecure-any-key=false", "--keys", keys)
	createIdleQueues(t, c, 1000)
	fill(t, c, "gone", 0)
	all := stalls(t)
	for i, s := range all {
		if i == 0 || s.name != all[i-1].name {
			_, err := c.CreateQueue(t.Context(), s.name, s.settings)
			must(t, err)
		}
		s.first(stalledQueue{t, c, s.name})
	}
	clock.pass(c, "emails", 3*time.Minute)
	for _, s := range all {
		if s.second != nil {
			s.second(stalledQueue{t, c, s.name})
		}
	}
	clock.pass(c, "emails", 3*time.Minute)
	_, err := c.UpdateSpool(t.Context(), "payments", client.SpoolSettings{MaxMessages: new(int64(300))})
	must(t, err)

	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	b.write("", "team"+kb.Enter)
	b.see("Spool payments has reached its quota of messages.")
	for _, s := range all {
		b.shows(".troubles > li", "^"+s.label+`\s[^]*\b`+s.name)
	}
	b.shows("tbody tr:first-child", `^imports\s+dead-letter queue missing`)
	b.screenshot("troubles")
	for _, screen := range [][2]int64{{390, 844}, {1280, 720}} {
		do(b, "resize", chromedp.EmulateViewport(screen[0], screen[1]))
		b.await("every trouble on the first screen", `document.querySelector('.troubles').getBoundingClientRect().bottom + scrollY <= innerHeight`)
	}
	for _, s := range all {
		b.open("#/queues", s.label)
		do(b, "open "+s.name, chromedp.SendKeys(`//ul[contains(@class, "troubles")]/li[strong = "`+s.label+`"]//a[contains(., "`+s.name+`")]`, kb.Enter))
		b.see(s.explanation)
	}

	b.open("#/queues/invoices", "It holds up 199 messages")
	b.shows("tbody tr:first-child .state.warn", "In flight")
	b.screenshot("lost-lease")
	b.press("Take back…")
	b.see("the job may run twice")
	b.screenshot("take-back")
	b.click("dialog button.main")
	b.count("In flight", "0")
	stalledQueue{t, c, "invoices"}.lease()

	b.press("Sign out")
	b.write("", "support"+kb.Enter)
	b.see("Spool payments holds 3")
	b.open("#/queues/invoices", "order-1000")
	b.write("text", "ORDER-1142"+kb.Enter)
	b.see("the search found 1 of 200 messages, up to the end of the queue.")
	b.shows("tbody", "order-1142")
	b.screenshot("search")
	b.press("Inspect")
	b.shows("dialog pre", `"order": "order-1142"`)
	b.await("the payload before the details", `document.querySelector('dialog pre').getBoundingClientRect().top < document.querySelector('dialog dl').getBoundingClientRect().top`)
	b.shows("dialog dl", `Sent\s+.*\d [A-Z]{3}`)
	b.await("nothing that changes a message", `!/Discard|Take back/.test(document.body.innerText)`)
	b.screenshot("payload-first")
	b.write("", kb.Escape)

	b.press("Sign out")
	b.write("", "dev"+kb.Enter)
	for _, s := range all[1:] {
		b.shows(".troubles > li", "^"+s.label+`\s[^]*\b`+s.name+" of spool payments")
	}
	b.screenshot("cluster-in-trouble")
}

// More queues have one trouble than a response names. Each of them must still be marked in the list.
func TestManyQueuesWithOneTrouble(t *testing.T) {
	node, c, _ := startNode(t)
	createIdleQueues(t, c, 25)
	for i := range 130 {
		_, err := c.CreateQueue(t.Context(), fmt.Sprintf("stuck-%03d", i), client.Settings{Paused: new(true)})
		must(t, err)
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("and 115 more")
	b.shows("tbody tr:first-child", `^stuck-000\s+paused`)
	b.open("#/queues?page=7", "151 to 155 of 155")
	b.shows("tbody tr:last-child", `^stuck-129\s+paused`)
	b.open("#/queues?most=name", "customer-0000")

	b.open("#/cluster", "Show all of spool")
	b.press("Show all of spool")
	b.see("1 to 25 of 130")
	for page := 1; page <= 5; page++ {
		b.press("Next page")
		b.see(fmt.Sprint(25*page+1, " to "))
	}
	b.shows("tbody tr:last-child", `^stuck-129\s+paused`)
	b.press("List every queue")
	b.see("1 to 25 of 155")
}

func TestASearchContinuesAndOffersNoBulkAction(t *testing.T) {
	node, c, _ := startNode(t)
	fill(t, c, "orders", 0)
	stalledQueue{t, c, "orders"}.send(200, client.Message{})
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/orders?text=order-11", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("the search found 50 of 150 messages, up to message 1-150.")
	if text := b.text(); strings.Contains(text, "Discard all") {
		t.Errorf("the page offers to discard messages that do not match:\n%s", text)
	}
	b.press("Continue the search")
	b.see("the search found 50 of 50 messages after 1-150, up to the end of the queue.")
}

// A consumer returns every message at once, so each listed handle is outdated before the console can use it.
func TestAQueueThatFinishesNothing(t *testing.T) {
	clock := newMovableClock(t)
	node, _, c := startNode(t)
	fill(t, c, "jobs", 0)
	for range 3 {
		_, err := c.Send(t.Context(), "jobs", client.Message{Payload: []byte("circling")})
		must(t, err)
	}
	must(t, c.Postpone(t.Context(), stalledQueue{t, c, "jobs"}.lease(), 0, "the service is busy"))
	clock.pass(c, "jobs", 2*time.Minute)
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
	b.see("Finishes nothing")
	b.press("jobs of spool")
	b.see("This queue finishes nothing.")
	b.shows("tbody", `(circling[^]*){3}`)
	b.see("the service is busy")
	b.press("← Queues")
	b.shows("tbody tr", `^jobs\s+finishes nothing`)
}

func TestAWorkingQueueDoesNotMoveItsPage(t *testing.T) {
	node, c, _ := startNode(t)
	fill(t, c, "jobs", 0)
	lease := stalledQueue{t, c, "jobs"}.send(1, client.Message{}).lease()
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/jobs", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("1 message is in flight.")
	const place = `document.querySelector('.overview').offsetTop`
	b.await("the place of the figures", `(window.before = `+place+`) > 0`)
	must(t, c.Ack(t.Context(), lease))
	b.await("the figures in their place", `!document.querySelector('.causes .notice') && window.before === `+place)
}
