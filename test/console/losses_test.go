//go:build browser

package console

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// onEachScreen runs a test with a desktop's viewport, and again with a phone's.
func onEachScreen(t *testing.T, test func(*testing.T, size)) {
	for _, screen := range sizes {
		t.Run(screen.name, func(t *testing.T) { test(t, screen) })
	}
}

func signIn(t *testing.T, url, key string, screen size) *browser {
	t.Helper()
	b := openBrowser(t, url+"/console/")
	do(b, "resize", chromedp.EmulateViewport(screen.width, screen.height))
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", key+kb.Enter)
	b.see("in spool default")
	return b
}

// unfold shows what a narrow screen folds away.
func (b *browser) unfold() {
	b.t.Helper()
	do(b, "unfold", chromedp.Evaluate[any](`document.querySelector('.fold[aria-expanded=false]')?.click()`))
}

// submit presses the dialog's main button, and waits for a text in the dialog.
func (b *browser) submit(pattern string) {
	b.t.Helper()
	b.click("dialog button.main")
	b.shows("dialog", pattern)
}

// finish presses the dialog's main button, and waits until the dialog has closed.
func (b *browser) finish() {
	b.t.Helper()
	b.click("dialog button.main")
	b.await("no dialog", `!document.querySelector('dialog')`)
}

func (b *browser) dismiss() {
	b.t.Helper()
	b.click("dialog .buttons button:last-child")
	b.await("no dialog", `!document.querySelector('dialog')`)
}

func TestFormsNameALossAndAsk(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, payments := startNode(t)
		fill(t, c, "dead", 200)
		_, err := c.CreateQueue(t.Context(), "orders", client.Settings{DeadLetterQueue: new("dead")})
		must(t, err)
		_, err = c.CreateTopicWith(t.Context(), "events", client.TopicSettings{}, map[string]client.SubscribeOptions{"dead": {}})
		must(t, err)
		_, err = payments.PutSchedule(t.Context(), "yearly", client.ScheduleSettings{Cron: "@yearly", Queue: "q"})
		must(t, err)
		b := signIn(t, node.URL, "dev", screen)

		b.open("#/queues/dead", "Waiting consumers")
		b.unfold()
		b.press("Settings")
		b.replace("retentionSeconds", "900")
		b.submit(`expires the messages older than 15m \(the queue holds 200 in all\)`)
		b.click("[name=forget]")
		b.replace("retentionSeconds", "90")
		b.submit(`older than 90s[^]*Nothing was saved`)
		if q, err := c.Queue(t.Context(), "dead"); err != nil || q.Settings.RetentionSeconds != 0 {
			t.Fatalf("the agreement to one retention saved another: %+v, %v", q, err)
		}
		b.click("[name=forget]")
		b.finish()
		b.see("Retention 1m 30s")

		b.press("Delete queue")
		b.shows("dialog", `deletes all of its messages \(200 now\). It is the dead-letter queue of orders. It subscribes to.* events`)
		b.open("#/topics/events", "Delete topic")
		b.press("Delete topic")
		b.shows("dialog", "forgets the deduplication keys of the last 5m")
		b.open("#/spools", "payments")
		b.pressIn("payments", "Delete")
		b.shows("dialog", `deletes all of its schedules \(1\)`)
		b.dismiss()
		b.pressIn("default", "Quotas")
		b.write("maxRetentionSeconds", "1h")
		b.submit(`older than 1h in every queue[^]*Nothing was saved`)
	})
}

func TestAFormNeverReplacesAChannelUnasked(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t)
		fill(t, c, "orders", 0)
		live, err := c.PutChannel(t.Context(), "hooks", json.RawMessage(`{"deduplication": {"header": "Event", "window_secs": 60}, "steps": [{"enqueue": {"queue": "orders"}}]}`))
		must(t, err)
		_, err = c.PutConnector(t.Context(), "store", json.RawMessage(`{"type": "cache", "backend": "raft"}`))
		must(t, err)
		b := signIn(t, node.URL, "dev", screen)
		b.open("#/channels", "hooks")
		for kind, name := range map[string]string{"channel": "hooks", "connector": "store"} {
			b.press("New " + kind)
			b.write("name", name)
			b.submit(name + " exists already")
			b.dismiss()
		}
		b.pressIn("hooks", "Edit")
		b.replace("config", `{"steps": [{"enqueue": {"queue": "orders"}}]}`)
		b.submit(`forgets the deduplication keys of the last 1m[^]*Nothing was saved`)
		if now, err := c.Channel(t.Context(), "hooks"); err != nil || now.Version != live.Version {
			t.Errorf("the channel is %+v (%v)", now, err)
		}
		_, err = c.PutChannel(t.Context(), "hooks", live.Config)
		must(t, err)
		b.click("[name=forget]")
		b.submit("has changed since you opened it")
		b.dismiss()
		b.pressIn("hooks", "Delete")
		b.shows("dialog", "forgets the deduplication keys of the last 1m")
	})
}

func TestARepeatAfterALostResponseSaysWhatHappened(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t)
		fill(t, c, "orders", 2)
		proxy := startLossyProxy(t, node)
		b := signIn(t, proxy.url, "dev", screen)
		loseOne := func() {
			t.Helper()
			b.await("the question", `!!document.querySelector('dialog button.main')`)
			proxy.losses.Store(1)
			b.submit("may have been made")
		}
		b.press("New queue")
		b.write("queue", "new")
		loseOne()
		b.submit("has probably made this change")

		b.open("#/queues/orders", "1-2")
		b.pressIn("1-1", "Discard")
		loseOne()
		b.finish()
		wantTotal(t, c, "orders", 1)

		b.unfold()
		b.press("Delete queue")
		loseOne()
		b.finish()
		b.see("1 queue in spool default")
	})
}

func TestASearchFindsAnExactNameAndCanBeRepeated(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t)
		for i := range 30 {
			fill(t, c, fmt.Sprintf("ads-orders-%03d", i), 0)
		}
		fill(t, c, "orders", 0)
		b := signIn(t, node.URL, "dev", screen)
		b.open("#/queues?match=orders", "1 to 25 of 31")
		b.shows("tbody tr:first-child", "^orders")
		b.open("#/queues?page=99", "26 to 31 of 31")
		b.open("#/messages?find=order", "and more…")
		b.open("#/messages?find=orders", "The queue is empty.")

		b.write("text", "lamp"+kb.Enter)
		b.see("the search found 0 of 0")
		_, err := c.Send(t.Context(), "orders", client.Message{Payload: []byte("a lamp")})
		must(t, err)
		b.write("text", kb.Enter)
		b.see("the search found 1 of 1")
		d, err := c.Receive(t.Context(), "orders", time.Minute)
		must(t, err)
		must(t, c.Ack(t.Context(), d.Lease))
		b.see("Since then, 1 left the queue.")
	})
}

func TestATabFollowsItsKeysScopes(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t, "--insecure-any-key=false", "--keys", keyFile(t, "dev\n"))
		_, err := c.CreateQueue(t.Context(), "orders", client.Settings{Paused: new(true)})
		must(t, err)
		_, err = c.Send(t.Context(), "orders", client.Message{Payload: []byte("a secret")})
		must(t, err)
		key := client.NewKey()
		_, err = c.PutKey(t.Context(), client.Key{ID: client.KeyID(key), Name: "ann", Scopes: []string{"read", "peek", "admin"}})
		must(t, err)
		b := signIn(t, node.URL, key, screen)
		b.open("#/queues/orders", "a secret")
		b.see("Resume…")
		_, err = c.PutKey(t.Context(), client.Key{ID: client.KeyID(key), Name: "ann", Scopes: []string{"read"}})
		must(t, err)
		b.see("cannot resume this queue, because that needs the admin scope")
		b.await("nothing of the former scopes", `!/a secret|API keys|Resume…/.test(document.body.innerText)`)
	})
}

func startThreeNodes(t *testing.T, flags ...string) ([]*parts.Node, *client.Client) {
	t.Helper()
	testtier.Need(t, testtier.All, "starts three nodes and a browser")
	nodes := parts.StartClusterOf(t, binary(t), 3, flags...)
	c, err := client.New(client.Config{Nodes: parts.URLs(nodes), Key: "dev"})
	must(t, err)
	return nodes, c
}

func TestOutagesAreNamed(t *testing.T) {
	nodes, c := startThreeNodes(t, "--insecure-any-key=false", "--keys", keyFile(t, "dev\nteam scopes=send,receive,read spools=default\n"))
	fill(t, c, "orders", 3)
	for _, screen := range sizes {
		_, err := c.PutKey(t.Context(), client.Key{ID: client.KeyID(client.NewKey()), Name: screen.name, Scopes: []string{"read"}})
		must(t, err)
	}
	_, _ = c.TransferLead(t.Context(), nodes[0].Name) // It may lead already.
	nodes[2].Kill()
	onEachScreen(t, func(t *testing.T, screen size) {
		b := signIn(t, nodes[0].URL, "dev", screen)
		b.open("#/keys", screen.name)
		b.pressIn(screen.name, "Revoke")
		b.submit("These nodes may not have learned of the change: " + nodes[2].Name)
	})
	nodes[1].Kill()
	onEachScreen(t, func(t *testing.T, screen size) {
		b := signIn(t, nodes[0].URL, "team", screen)
		b.open("#/queues/orders", "Waiting consumers")
		b.see("The cluster has no quorum")
		b.await("no advice about consumers", `!/start a consumer|add consumers/i.test(document.body.innerText)`)
		b.open("#/schedules", "Nothing was changed")
		b.shows("main", "The cluster has no quorum")
	})
}

func TestSchedulesAreCreatedAndEdited(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t)
		fill(t, c, "reports", 0)
		binary := client.ScheduleSettings{
			Cron: "@yearly", Queue: "reports", Payload: []byte{0xff, 0}, Priority: 2, Attributes: map[string]string{"note": "two\nlines", "long": strings.Repeat("x", 3000)},
		}
		_, err := c.PutSchedule(t.Context(), "binary", binary)
		must(t, err)
		b := signIn(t, node.URL, "dev", screen)
		b.open("#/schedules", "binary")
		b.press("New schedule")
		b.write("name", "binary")
		b.write("cron", "0 12 29 2")
		b.shows(".ticks .bad", "cron")
		b.write("cron", " *")
		b.shows(".ticks", `Next ticks: (\d{4}-0(2-29|3-01) .*){3}`)
		b.write("queue", "reports")
		b.write("payload", "sales")
		b.submit("binary exists already")
		b.replace("name", "leap")
		b.finish()
		if s, err := c.Schedule(t.Context(), "leap"); err != nil || s.Cron != "0 12 29 2 *" || string(s.Payload) != "sales" {
			t.Errorf("the new schedule is %+v (%v)", s, err)
		}

		b.pressIn("binary", "Send now")
		b.submit("It is stored as")
		b.dismiss()
		b.pressIn("binary", "Edit")
		b.replace("cron", "@monthly")
		b.screenshot("edit-schedule")
		b.finish()
		s, err := c.Schedule(t.Context(), "binary")
		must(t, err)
		binary.Cron, binary.TimeZone, binary.Missed = "@monthly", "UTC", "latest"
		if fmt.Sprint(s.ScheduleSettings) != fmt.Sprint(binary) {
			t.Errorf("the edit changed more than the times: %+v", s)
		}
	})
}
