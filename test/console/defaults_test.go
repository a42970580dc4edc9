//go:build browser

package console

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// Each action must work on a queue that was created with no settings. TestSchedules covers Send now.
func TestActionsOnDefaultQueues(t *testing.T) {
	node, c, _ := startNode(t)
	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("0 queues")
	for _, action := range []struct {
		name string
		try  func(*defaultQueue)
	}{
		{"pause", pauseAndResume}, {"settings", changeSettings}, {"send", sendAndCopyAsCurl}, {"subscribe", subscribeAndPublish},
		{"recover", recoverFailed}, {"run", runDelayed}, {"discard", discardAndPurge}, {"cancel", cancelGroup},
		{"move", moveAndRedrive}, {"inspect", actInTheInspector}, {"matches", actOnMatches},
		{"stop", stopJob}, {"drain", drainQueue}, {"delete", deleteQueue},
		{"retention", changeRetention}, {"expired", chooseExpiredDeadLetters},
	} {
		t.Run(action.name, func(t *testing.T) {
			action.try(newDefaultQueue(&browser{t: t, ctx: b.ctx, console: b.console}, c, action.name))
		})
	}
}

// defaultQueue is a queue that was created with no settings, and the browser that acts on it.
type defaultQueue struct {
	*browser
	c    *client.Client
	name string
	ids  []string // of the messages that add has sent
}

func newDefaultQueue(b *browser, c *client.Client, name string) *defaultQueue {
	b.t.Helper()
	_, err := c.CreateQueue(b.t.Context(), name, client.Settings{})
	must(b.t, err)
	return &defaultQueue{browser: b, c: c, name: name}
}

func (q *defaultQueue) add(n int, m client.Message) {
	q.t.Helper()
	for range n {
		sent, err := q.c.Send(q.t.Context(), q.name, m)
		must(q.t, err)
		q.ids = append(q.ids, sent.ID)
	}
}

func (q *defaultQueue) addFailed(n int) {
	q.t.Helper()
	q.add(n, client.Message{})
	for range n {
		must(q.t, q.c.Fail(q.t.Context(), q.receive().Lease))
	}
}

func (q *defaultQueue) receive() *client.Delivery {
	q.t.Helper()
	d, err := q.c.Receive(q.t.Context(), q.name, stepTimeout)
	if d == nil {
		q.t.Fatalf("%s delivered no message: %v", q.name, err)
	}
	return d
}

// visit opens the queue's page, and waits until it has loaded.
func (q *defaultQueue) visit(query string) {
	q.t.Helper()
	q.open("#/queues/"+q.name+query, "")
	q.shows("h1", "^"+q.name+"$")
	q.see("Waiting consumers")
}

// agree confirms the dialog, and waits until it has closed.
func (q *defaultQueue) agree() {
	q.t.Helper()
	q.click("dialog button.main")
	q.await("no dialog", `!document.querySelector('dialog')`)
}

// pick ticks the messages with these IDs.
func (q *defaultQueue) pick(ids ...string) {
	q.t.Helper()
	for _, id := range ids {
		q.click(`[aria-label="Select ` + id + `"]`)
	}
}

// holds waits until the queue's messages have these states, in the order of their IDs.
func (q *defaultQueue) holds(states string) (ids []string) {
	q.t.Helper()
	await.UntilState(q.t, q.name+" holds "+states, func() (bool, []string) {
		page, err := q.c.Messages(q.t.Context(), q.name, client.MessageList{})
		must(q.t, err)
		var got []string
		ids = nil
		for _, m := range page.Items {
			got, ids = append(got, m.State), append(ids, m.ID)
		}
		return strings.Join(got, " ") == states, got
	})
	return ids
}

// keeps checks that exactly these messages are left, all of them visible.
func (q *defaultQueue) keeps(ids ...string) {
	q.t.Helper()
	if got := q.holds(strings.TrimSpace(strings.Repeat("visible ", len(ids)))); !slices.Equal(got, ids) {
		q.t.Errorf("%s keeps %v, want %v", q.name, got, ids)
	}
}

func (q *defaultQueue) stored() client.Queue {
	q.t.Helper()
	queue, err := q.c.Queue(q.t.Context(), q.name)
	must(q.t, err)
	return queue
}

func (q *defaultQueue) isGone() bool {
	_, err := q.c.Queue(q.t.Context(), q.name)
	var refused *client.Error
	return errors.As(err, &refused) && refused.Kind == client.QueueNotFound
}

func pauseAndResume(q *defaultQueue) {
	q.add(1, client.Message{})
	q.visit("")
	q.press("Pause")
	q.agree()
	if d, err := q.c.Receive(q.t.Context(), q.name, 0); d != nil || err != nil {
		q.t.Fatalf("the paused queue delivered %+v (%v)", d, err)
	}
	q.press("Resume")
	q.agree()
	q.receive()
}

func changeSettings(q *defaultQueue) {
	want := q.stored().Settings
	want.DedupWindowSeconds, want.MaxRetries = 3600, 7
	q.visit("")
	q.press("Settings")
	q.see("Settings of queue")
	q.replace("dedupWindowSeconds", "1h")
	q.replace("maxRetries", "7")
	q.agree()
	if got := q.stored().Settings; got != want {
		q.t.Errorf("the settings are %+v, want %+v", got, want)
	}
}

func changeRetention(q *defaultQueue) {
	q.add(1, client.Message{})
	q.visit("")
	q.see("Messages never expire")
	q.shows("tbody tr", `never`)
	q.press("Pause")
	q.shows("dialog", `Sends are still accepted\.\s+Pause\s+Cancel`)
	q.agree()

	for _, step := range []struct{ was, typed, summary, expiry string }{
		{"none", "2h", "Retention 2h", `in [12]h`},
		{"2h", "none", "Messages never expire", `never`},
	} {
		q.press("Settings")
		q.await("the retention "+step.was, `document.querySelector('[name=retentionSeconds]')?.value === '`+step.was+`'`)
		q.replace("retentionSeconds", step.typed)
		if step.was == "none" {
			q.submit("expires the messages older than 2h")
			q.click("[name=forget]")
		}
		q.agree()
		q.see(step.summary)
		q.shows("tbody tr", step.expiry)
	}
}

// A queue's first dead-letter queue gets the expired messages unless the user unticks that, in both forms.
func chooseExpiredDeadLetters(q *defaultQueue) {
	save := func(queue *defaultQueue, untick bool) {
		q.write("deadLetterQueue", q.name)
		if untick {
			q.click("[name=deadLetterExpired]")
		}
		q.agree()
		if s := queue.stored().Settings; s.DeadLetterQueue != q.name || s.DeadLetterExpired == untick || s.RetentionSeconds != 0 {
			q.t.Errorf("%s has the settings %+v", queue.name, s)
		}
	}
	for name, untick := range map[string]bool{"ticked": false, "unticked": true} {
		created := &defaultQueue{browser: q.browser, c: q.c, name: "new-" + name}
		q.open("#/queues", "New queue")
		q.press("New queue")
		q.write("queue", created.name)
		save(created, untick)

		changed := newDefaultQueue(q.browser, q.c, "old-"+name)
		changed.visit("")
		q.press("Settings")
		save(changed, untick)

		changed.visit("")
		q.see(q.name + " (0)")
		q.press("Settings")
		q.replace("deadLetterQueue", created.name)
		q.agree()
		if s := changed.stored().Settings; s.DeadLetterQueue != created.name || s.DeadLetterExpired == untick {
			q.t.Errorf("with another dead-letter queue, %s has the settings %+v", changed.name, s)
		}
	}
}

func sendAndCopyAsCurl(q *defaultQueue) {
	q.visit("")
	q.press("Send a message")
	q.write("payload", "two lamps")
	q.click("form.panel button.main")
	q.see("201 Stored.")

	q.captureClipboard()
	q.press("Copy as curl")
	shell := exec.CommandContext(q.t.Context(), "sh", "-c", q.copied())
	shell.Env = append(testtool.Env(q.t, testtool.Curl), "SPOOLER_KEY=dev")
	if out, err := shell.CombinedOutput(); err != nil || !strings.Contains(string(out), "201 Created") {
		q.t.Fatalf("%v of %s\n%s", err, q.copied(), out)
	}

	q.see("If the queue has a deduplication window, the first response is 201 and the second is 200. Without one, both are 400.")
	q.write("key", "order-7"+kb.Enter)
	q.see("400 Not stored.")
	q.holds("visible visible")
	for range 2 {
		if d := q.receive(); string(d.Payload) != "two lamps" {
			q.t.Errorf("a message has the payload %q", d.Payload)
		}
	}
}

func subscribeAndPublish(q *defaultQueue) {
	_, err := q.c.CreateTopic(q.t.Context(), "news", client.TopicSettings{})
	must(q.t, err)
	q.open("#/topics/news", "No queue subscribes")
	q.press("Subscribe")
	q.write("queue", q.name)
	q.agree()
	q.press("Publish a message")
	q.write("payload", "a sale")
	q.click("form.panel button.main")
	if d := q.receive(); string(d.Payload) != "a sale" {
		q.t.Errorf("the copy has the payload %q", d.Payload)
	}

	q.open("#/topics/news", "All messages")
	q.pressIn(q.name, "Unsubscribe")
	q.agree()
	if topic, err := q.c.Topic(q.t.Context(), "news"); err != nil || topic.SubscriptionCount != 0 {
		q.t.Errorf("the topic is %+v (%v)", topic, err)
	}
}

func recoverFailed(q *defaultQueue) {
	q.addFailed(5)
	q.visit("?state=failed")
	q.pressIn(q.ids[1], "Recover")
	q.agree()
	q.holds("failed visible failed failed failed")
	q.count("Failed", "4")
	q.pick(q.ids[2], q.ids[4])
	q.press("Recover 2 selected")
	q.agree()
	q.holds("failed visible visible failed visible")
	q.count("Failed", "2")
	q.press("Recover all")
	q.agree()
	q.keeps(q.ids...)
}

func runDelayed(q *defaultQueue) {
	q.add(5, client.Message{Delay: time.Hour})
	q.visit("?state=delayed")
	q.pressIn(q.ids[1], "Run now")
	q.agree()
	q.holds("delayed visible delayed delayed delayed")
	q.count("Delayed", "4")
	q.pick(q.ids[2], q.ids[4])
	q.press("Run now 2 selected")
	q.agree()
	q.holds("delayed visible visible delayed visible")
	q.count("Delayed", "2")
	q.press("Run all now")
	q.click("[name=includeLater]")
	q.agree()
	q.keeps(q.ids...)
}

func discardAndPurge(q *defaultQueue) {
	q.addFailed(2)
	q.add(5, client.Message{})
	q.visit("?state=failed")
	q.press("Discard all")
	q.agree()
	q.keeps(q.ids[2:]...)

	q.visit("") // A click on the tab could miss, because the job's result is about to move it.
	q.pressIn(q.ids[3], "Discard")
	q.agree()
	q.keeps(q.ids[2], q.ids[4], q.ids[5], q.ids[6])
	q.count("All", "4")
	q.pick(q.ids[4], q.ids[6])
	q.press("Discard 2 selected")
	q.agree()
	q.keeps(q.ids[2], q.ids[5])
	q.count("All", "2")
	q.press("Purge queue")
	q.agree()
	q.keeps()
}

func cancelGroup(q *defaultQueue) {
	q.add(2, client.Message{Group: "ann"})
	q.add(1, client.Message{Group: "bob"})
	q.add(1, client.Message{Group: "ann", Tenant: "acme"})
	q.visit("?group=ann")
	q.see("Only the group without a tenant is listed.")
	q.press("Cancel waiting messages")
	q.click("dialog button.main")
	q.see("Cancelled 2 messages.")
	q.press("Close")
	q.keeps(q.ids[2], q.ids[3])

	q.add(1, client.Message{Group: "ann"})
	q.visit("?tenant=acme&group=ann")
	q.see("tenant acme, group ann")
	q.press("Cancel waiting messages")
	q.see("Cancel 1 waiting message of group ann of tenant acme")
	q.click("dialog button.main")
	q.see("Cancelled 1 message.")
	q.press("Close")
	q.keeps(q.ids[2], q.ids[4])
}

// moveAndRedrive needs no dead-letter queue, because a failed message that is moved also remembers its origin.
func moveAndRedrive(q *defaultQueue) {
	parked := newDefaultQueue(q.browser, q.c, "parked")
	q.addFailed(4)
	q.visit("?state=failed")
	q.press("Move all")
	q.write("to", parked.name)
	q.agree()
	ids := parked.holds("visible visible visible visible")
	q.keeps()

	parked.visit("")
	parked.pressIn(ids[1], "Redrive")
	parked.agree()
	parked.keeps(ids[0], ids[2], ids[3])
	parked.count("All", "3")
	parked.pick(ids[0], ids[3])
	parked.press("Redrive 2 selected")
	parked.agree()
	parked.keeps(ids[2])
	parked.count("All", "1")
	parked.press("Redrive all")
	parked.agree()
	parked.keeps()
	q.holds("visible visible visible visible")
}

func actInTheInspector(q *defaultQueue) {
	act := func(in *defaultQueue, id, verb string) {
		in.visit("")
		in.pressIn(id, "Inspect")
		in.shows("dialog", "Download") // The buttons move when the payload arrives.
		in.click("//dialog//button[. = '" + verb + "…']")
		in.agree()
	}
	q.addFailed(2)
	q.add(2, client.Message{Delay: time.Hour})
	act(q, q.ids[0], "Recover")
	q.holds("visible failed delayed delayed")
	act(q, q.ids[2], "Run now")
	q.holds("visible failed visible delayed")
	act(q, q.ids[3], "Discard")
	q.holds("visible failed visible")

	aside := newDefaultQueue(q.browser, q.c, "aside")
	q.visit("?state=failed")
	q.press("Move all")
	q.write("to", aside.name)
	q.agree()
	act(aside, aside.holds("visible")[0], "Redrive")
	aside.keeps()
	q.holds("visible visible visible")
}

// actOnMatches gives each action one tenant's message. The first message has no tenant, and must stay.
func actOnMatches(q *defaultQueue) {
	q.addFailed(1)
	for _, tenant := range []string{"recovered", "discarded", "moved"} {
		q.add(1, client.Message{Tenant: tenant})
		must(q.t, q.c.Fail(q.t.Context(), q.receive().Lease))
	}
	q.add(1, client.Message{Tenant: "early", Delay: time.Hour})
	q.add(1, client.Message{Delay: time.Hour})

	q.visit("?state=failed&tenant=recovered")
	q.press("Recover all matches")
	q.agree()
	q.holds("failed visible failed failed delayed delayed")
	q.visit("?state=delayed&tenant=early")
	q.press("Run all matches now")
	q.click("[name=includeLater]")
	q.agree()
	q.holds("failed visible failed failed visible delayed")
	q.visit("?state=failed&tenant=discarded")
	q.press("Discard all matches")
	q.agree()
	q.holds("failed visible failed visible delayed")

	sorted := newDefaultQueue(q.browser, q.c, "sorted")
	q.visit("?state=failed&tenant=moved")
	q.press("Move all matches")
	q.write("to", sorted.name)
	q.agree()
	sorted.holds("visible")
	sorted.visit("?tenant=moved")
	sorted.press("Redrive all matches")
	sorted.agree()
	sorted.keeps()
	q.holds("failed visible visible delayed visible")
}

func stopJob(q *defaultQueue) {
	target := newDefaultQueue(q.browser, q.c, "target")
	_, err := q.c.SendBatch(q.t.Context(), q.name, make([]client.Message, 300))
	must(q.t, err)
	q.visit("?state=visible")
	q.press("Move all")
	q.write("to", target.name)
	q.write("perSecond", "1")
	q.agree()
	q.press("Stop")
	q.see("The job was stopped.")
	if jobs, err := q.c.Jobs(q.t.Context(), q.name); err != nil || len(jobs) != 1 || jobs[0].Status != "stopped" {
		q.t.Errorf("the jobs are %+v (%v)", jobs, err)
	}
}

func drainQueue(q *defaultQueue) {
	q.add(1, client.Message{})
	q.visit("")
	q.press("Delete queue")
	q.click("[name=drain]")
	q.agree()
	if state := q.stored().State; state != "draining" {
		q.t.Fatalf("the queue is %s", state)
	}
	must(q.t, q.c.Ack(q.t.Context(), q.receive().Lease))
	await.Until(q.t, "the drained queue is gone", q.isGone)
}

func deleteQueue(q *defaultQueue) {
	q.add(1, client.Message{})
	q.visit("")
	q.press("Delete queue")
	q.agree()
	await.Until(q.t, "the queue is gone", q.isGone)
}
