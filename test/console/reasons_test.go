//go:build browser

package console

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func withDeadLetters(t *testing.T, c *client.Client, queue string) {
	t.Helper()
	fill(t, c, queue+"-dead", 0)
	_, err := c.CreateQueue(t.Context(), queue, client.Settings{DeadLetterQueue: new(queue + "-dead"), MaxRetries: new(0)})
	must(t, err)
}

func awaitTotal(t *testing.T, c *client.Client, queue string, want int) {
	t.Helper()
	await.Until(t, fmt.Sprint(queue, " has ", want, " messages"), func() bool {
		q, err := c.QueueCounts(t.Context(), queue)
		return err == nil && q.Stats.Total == int64(want)
	})
}

// Each set has reasons that contain each other, codes, and one cause whose reasons all differ.
func TestAnActionOnAReasonTakesWhatWasCounted(t *testing.T) {
	const varying = "order … failed"
	families := [][]string{
		{"card declined", "card declined: reported stolen", "declined"},
		{"TimeoutError", "ReadTimeoutError", "timeouterror"},
		{"E1001", "E10012", "E2002", "invalid address"},
		{"POST /charge returned 503", "POST /charge returned 402", "POST /charge returned 400"},
		{varying, "order validation failed", "reorder 7 failed"},
	}
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t)
		b := signIn(t, node.URL, "dev", screen)
		random := rand.New(rand.NewPCG(uint64(screen.width), 0))
		for set, family := range families {
			queue, counts := fmt.Sprint("set", set), map[string]int{}
			withDeadLetters(t, c, queue)
			left := 60 + random.IntN(60)
			failAll(t, c, queue, left, 1, func(i int) string {
				reason := family[random.IntN(len(family))]
				counts[reason]++
				if reason == varying {
					return fmt.Sprintf("order %d failed", 1000+i)
				}
				return reason
			})
			awaitTotal(t, c, queue+"-dead", left)
			redriven := 0
			for i, reason := range family[:2] {
				n := strconv.Itoa(counts[reason])
				b.open("#/queues/"+queue+"-dead", "Top failure reasons")
				b.click(`//li[b = "` + n + `"]//a[. = "` + reason + `"]`)
				verb := []string{"Redrive", "Discard"}[(set+i)%2]
				b.press(verb + " all matches")
				b.see(verb + " all " + n + " messages")
				b.finish()
				b.shows("[aria-label=Jobs]", "(Redrove|Discarded) "+n+" messages with the reason “"+reason+"”")
				left -= counts[reason]
				if verb == "Redrive" {
					redriven += counts[reason]
				}
				wantTotal(t, c, queue+"-dead", int64(left))
				wantTotal(t, c, queue, int64(redriven))
			}
		}
	})
}

func TestExpiredLeasesAreAReasonAndABlockerIsNamed(t *testing.T) {
	onEachScreen(t, func(t *testing.T, screen size) {
		node, c, _ := startNode(t)
		withDeadLetters(t, c, "jobs")
		for _, reason := range []string{"bad input", "timeout", "read timeout"} {
			_, err := c.Send(t.Context(), "jobs", client.Message{Group: "g"})
			must(t, err)
			failNext(t, c, "jobs", reason)
		}
		_, err := c.SendBatch(t.Context(), "jobs", make([]client.Message, 20))
		must(t, err)
		_, err = c.ReceiveBatchWith(t.Context(), "jobs", 20, client.ReceiveOptions{LeaseFor: time.Second})
		must(t, err)
		awaitTotal(t, c, "jobs-dead", 23)

		b := signIn(t, node.URL, "dev", screen)
		b.open("#/queues/jobs-dead", "Top failure reasons")
		b.shows(".reasons ol", `^20\s+lease expired\s+1\s+bad input\s+1\s+read timeout\s+1\s+timeout$`)
		b.press("lease expired")
		b.press("Redrive all matches")
		b.finish()
		b.see("Redrove 20 messages")
		b.write("reason", "TIMEOUT"+kb.Enter)
		b.see("whose reason contains “TIMEOUT”")
		b.press("Redrive all matches")
		b.see("Redrive all 2 messages")
		b.finish()
		b.see("Skipped 2 behind an earlier message of the same group, the first of them behind 1-1")
		b.screenshot("blocked-redrive")
	})
}

func TestARedriveByReasonSurvivesAReloadAndAFailover(t *testing.T) {
	const matches = 100_000
	nodes, c := startThreeNodes(t)
	withDeadLetters(t, c, "mail")
	failAll(t, c, "mail", 2*matches, 1, func(i int) string { return []string{"timeout", "read timeout"}[i%2] })
	awaitTotal(t, c, "mail-dead", 2*matches)
	_, _ = c.TransferLead(t.Context(), nodes[0].Name) // It may lead already.

	b := signIn(t, nodes[1].URL, "dev", sizes[0])
	b.open("#/queues/mail-dead?reason=timeout", "Redrive all matches")
	b.press("Redrive all matches")
	b.see("Redrive all 100,000 messages")
	b.finish()
	nodes[0].Kill()
	killed := time.Now()
	do(b, "reload", chromedp.Reload())
	b.see("Redrove 100,000 messages with the reason “timeout”")
	wantTotal(t, c, "mail", matches)
	wantTotal(t, c, "mail-dead", matches)
	jobs, err := c.Jobs(t.Context(), "mail-dead")
	must(t, err)
	if len(jobs) != 1 || jobs[0].EndedAt.Before(killed) {
		t.Fatalf("one job must have outlived the leader, which died at %v: %+v", killed, jobs)
	}
	t.Logf("the redrive took %v", jobs[0].EndedAt.Sub(jobs[0].OpenedAt))
}
