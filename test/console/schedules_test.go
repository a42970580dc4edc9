//go:build browser

package console

import (
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// The front page leads to a blocked schedule and its cause. Once that is repaired, the page shows the ticks.
func TestSchedules(t *testing.T) {
	node, _, c := startNode(t)
	_, err := c.CreateTopic(t.Context(), "reports", client.TopicSettings{})
	must(t, err)
	fill(t, c, "sales", 0)
	_, err = c.Subscribe(t.Context(), "reports", "sales", client.SubscribeOptions{})
	must(t, err)
	for name, settings := range map[string]client.ScheduleSettings{
		"nightly": {Cron: "30 2 * * *", TimeZone: "Europe/Berlin", Topic: "reports", Priority: 4, Payload: []byte("<b>sales</b>"), Attributes: map[string]string{"region": "süd"}},
		"poll":    {EverySeconds: 1, Queue: "feeds"},
	} {
		_, err = c.PutSchedule(t.Context(), name, settings)
		must(t, err)
	}
	b := openBrowser(t, node.URL+"/console/")
	b.open("", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("1 schedule is blocked.")
	b.screenshot("cluster-blocked-schedule")
	b.press("poll of spool payments")
	b.shows("tbody tr", `poll\s+Blocked\s+the queue feeds does not exist\s+Every 1s\s+feeds\s+queue\s+never`)
	b.shows("tbody tr", `nightly\s+Active\s+30 2 \* \* \*\s+Europe/Berlin\s+reports\s+topic[^]*in \d`)
	b.screenshot("schedules")

	b.write("prefix", "ni"+kb.Enter)
	b.await("the schedule with the prefix", `document.querySelectorAll('tbody tr').length === 1`)
	b.shows("tbody tr", `nightly`)
	b.press("Show all")
	b.await("both schedules", `document.querySelectorAll('tbody tr').length === 2`)

	_, err = c.CreateQueue(t.Context(), "feeds", client.Settings{})
	must(t, err)
	b.shows("tbody tr", `poll\s+Active[^]*(just now|ago)`)

	b.pressIn("nightly", "Payload")
	b.shows("dialog", `<b>sales</b>[^]*region = süd`)
	b.press("Close")
	b.await("no dialog", `!document.querySelector('dialog')`)
	b.pressIn("nightly", "Send now")
	b.click("dialog button.main")
	b.see("It is stored as")
	b.press("Close")
	b.await("no dialog", `!document.querySelector('dialog')`)
	d, err := c.Receive(t.Context(), "sales", 0)
	if err != nil || d == nil || d.Priority != 4 || string(d.Payload) != "<b>sales</b>" || d.Attributes["region"] != "süd" || d.Attributes["spoolraft.schedule"] != "nightly" {
		t.Errorf("received %+v, %v", d, err)
	}

	b.pressIn("poll", "Pause")
	b.click("dialog button.main")
	b.shows("tbody tr", `poll\s+Paused[^]*none`)
	b.pressIn("poll", "Send now") // Its queue has no deduplication window.
	b.click("dialog button.main")
	b.see("It is stored as")
	b.press("Close")
	b.await("no dialog", `!document.querySelector('dialog')`)
	b.pressIn("poll", "Resume")
	b.click("dialog button.main")
	b.shows("tbody tr", `poll\s+Active`)
	b.pressIn("poll", "Delete")
	b.click("dialog button.main")
	b.await("one schedule", `document.querySelectorAll('tbody tr').length === 1`)
}
