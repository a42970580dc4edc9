//go:build browser

package console

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
)

// A reminder is sent from the form. Running all messages ends a backoff, but the reminder waits until it is run itself.
func TestTimesPrioritiesAndRunNow(t *testing.T) {
	node, c, _ := startNode(t)
	_, err := c.CreateQueue(t.Context(), "mails", client.Settings{RetryBackoff: &client.RetryBackoff{InitialSeconds: 3600, MaxSeconds: 3600}})
	must(t, err)
	_, err = c.Send(t.Context(), "mails", client.Message{Payload: []byte("failing")})
	must(t, err)
	receive := func() *client.Delivery {
		d, err := c.Receive(t.Context(), "mails", 10*time.Second)
		if d == nil {
			t.Fatalf("no message was delivered: %v", err)
		}
		return d
	}
	must(t, c.Nack(t.Context(), receive().Lease))

	b := openBrowser(t, node.URL+"/console/")
	b.open("#/send?queue=mails", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.write("payload", "reminder")
	b.write("priority", "7")
	due := time.Now().AddDate(1, 0, 0).Truncate(time.Minute)
	b.await("the time", `document.querySelector('[name=deliverAt]').value = '`+due.Format("2006-01-02T15:04")+`', true`)
	b.click("form.panel button.main")
	b.see("201 Stored.")
	b.screenshot("send-for-later")

	b.open("#/queues/mails?state=delayed", "priority 7")
	b.screenshot("delayed-messages")
	b.press("Run all now")
	b.click("dialog button.main")
	b.see("Skipped 1 sent for later.")
	if d := receive(); string(d.Payload) != "failing" || d.Retries != 1 {
		t.Errorf("running all delivered %+v", d)
	}
	page, err := c.Messages(t.Context(), "mails", client.MessageList{State: "delayed"})
	if err != nil || len(page.Items) != 1 || !page.Items[0].VisibleAt.Equal(due) {
		t.Fatalf("the delayed messages are %+v, %v; want one for %v", page.Items, err, due)
	}

	b.await("a list without the message that ran", `![...document.querySelectorAll('td')].some(cell => cell.innerText.trim().startsWith('1-1'))`)
	b.pressIn("1-2", "Run now")
	b.click("dialog button.main")
	if d := receive(); string(d.Payload) != "reminder" || d.Priority != 7 {
		t.Errorf("running the reminder delivered %+v", d)
	}
}
