//go:build browser

package console

import (
	"encoding/hex"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
)

// The user pauses a queue, moves its failed messages to another queue, and resumes it. The
// moved messages keep their failure reasons.
func TestPauseAndMoveFailedMessages(t *testing.T) {
	node, c, _ := startNode(t)
	_, err := c.CreateQueue(t.Context(), "orders", client.Settings{DedupWindowSeconds: new(3600)})
	must(t, err)
	fill(t, c, "parked", 0)
	hash := fsm.FingerprintOf("für Müller")
	const trace = "0af7651916cd43dd8448eb211c80319c"
	_, err = c.SendBatch(t.Context(), "orders", []client.Message{
		{Payload: []byte("a lamp"), KeyHash: hex.EncodeToString(hash[:]), Traceparent: "00-" + trace + "-b7ad6b7169203331-01"}, {Payload: []byte("a chair")},
	})
	must(t, err)
	receive := func() *client.Delivery {
		d, err := c.Receive(t.Context(), "orders", 0)
		must(t, err)
		return d
	}
	must(t, c.Fail(t.Context(), receive().Lease))

	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("2 queues")
	b.write("find", "für Müller"+kb.Enter)
	b.see("1 message for für Müller")
	b.open("#/queues/orders?state=failed", "Waiting consumers")
	b.count("Failed", "1")
	b.press("Pause")
	b.see("Pause queue orders in spool default?")
	b.click("dialog button.main")
	b.see("This queue is paused.")
	b.screenshot("paused")
	if d := receive(); d != nil {
		t.Fatalf("a paused queue delivers %+v", d)
	}

	b.press("Move all")
	b.write("to", "parked"+kb.Enter)
	b.see("No failed messages.")
	b.open("#/queues", "orders paused")
	b.open("#/queues/parked", "failed in orders")
	b.screenshot("parked")
	b.press("Inspect")
	b.see("failed by the consumer")
	b.shows("dialog dl", `Trace ID\s+`+trace)

	b.open("#/queues/orders", "This queue is paused.")
	b.press("Resume")
	b.see("The queue has 1 visible message.")
	b.click("dialog button.main")
	b.see("Pause…")
	if d := receive(); d == nil || string(d.Payload) != "a chair" {
		t.Errorf("the queue goes on with %+v", d)
	}
}
