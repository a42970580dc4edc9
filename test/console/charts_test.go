//go:build browser

package console

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// The charts must show backlogs that built up and drained before the page was opened. One backlog is old
// enough to appear only in the chart of the whole day.
func TestChartsShowEarlierBacklogs(t *testing.T) {
	clock := filepath.Join(t.TempDir(), "offset")
	t.Setenv("SPOOLRAFT_TEST_CLOCK_OFFSET_FILE", clock)
	node, c, _ := startNode(t)
	var ahead time.Duration
	pass := func(d time.Duration) {
		t.Helper()
		ahead += d
		then := time.Now().Add(ahead - time.Second)
		must(t, os.WriteFile(clock+".new", fmt.Append(nil, ahead.Milliseconds()), 0o600))
		must(t, os.Rename(clock+".new", clock))
		await.Until(t, "the node has taken a sample", func() bool {
			past, err := c.History(t.Context(), client.Hour)
			return err == nil && len(past.SampledAt) > 0 && past.SampledAt[len(past.SampledAt)-1].After(then)
		})
	}
	backlog := func(step time.Duration, sends ...int) {
		t.Helper()
		for _, n := range sends {
			_, err := c.SendBatch(t.Context(), "orders", make([]client.Message, n))
			must(t, err)
			pass(step)
		}
		_, err := c.OpenJob(t.Context(), "orders", client.Job{ID: step.String(), Action: client.DiscardAll})
		must(t, err)
		await.Until(t, "the queue is empty", func() bool {
			q, err := c.QueueCounts(t.Context(), "orders")
			return err == nil && q.Stats.Total == 0
		})
		pass(step)
	}
	fill(t, c, "orders", 0)
	fill(t, c, "bills", 5)
	pass(10 * time.Minute)
	backlog(10*time.Minute, 100, 800)
	pass(2 * time.Hour)
	backlog(16*time.Second, 20, 80, 200)

	b := openBrowser(t, node.URL+"/console/")
	peak := func(pattern string) {
		t.Helper()
		b.await(pattern, `[...document.querySelectorAll('.plot')].some(plot => /`+pattern+`/.test(plot.ariaLabel))`)
	}
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	peak("Total: peak 305\\.")
	b.await("a line of each queue", `document.querySelectorAll('td svg:not(.idle)').length === 2`)
	b.press("orders")
	peak("Total: peak 300\\.")
	peak("Sent: peak [1-9]")
	peak("Wait: peak [1-9]")
	b.shows(".values", `^400\s+200\s+0$`)
	b.shows(".times", `^(\d\d:\d\d(:\d\d)?\s*){3}[A-Z]{3}\S*$`)
	b.screenshot("past-hour")

	b.write("period", kb.ArrowDown)
	peak("Total: peak 900\\.")
	b.press("Failed ")
	b.see("No failed messages.")
	do(b, "reload", chromedp.Reload())
	peak("Total: peak 900\\.")
	b.await("no line where the node took no samples", `document.querySelector('.chart .stroke').getAttribute('d').match(/M/g).length === 2`)
	b.screenshot("past-day")
	b.click(".plot")
	b.shows(".chart", `:\d\d [A-Z]{3}\S*\s+Total –`) // The click leaves the pointer over the period without samples, so the chart shows a dash.
}
