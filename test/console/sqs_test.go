//go:build browser

package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

// TestSQSAttributes checks that a queue's page shows what an SQS client has set, as text.
func TestSQSAttributes(t *testing.T) {
	address := parts.FreeAddress(t)
	node, _, _ := startNode(t, "--sqs", address)
	create, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address, strings.NewReader(
		`{"QueueName": "invoices", "Attributes": {"DelaySeconds": "30"}, "tags": {"team": "<b>billing</b>", "long": "`+strings.Repeat("x", 250)+`"}}`))
	must(t, err)
	create.Header.Set("Content-Type", "application/x-amz-json-1.0")
	create.Header.Set("X-Amz-Target", "AmazonSQS.CreateQueue")
	create.Header.Set("X-Amz-Security-Token", "dev")
	response, err := http.DefaultClient.Do(create)
	must(t, err)
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("CreateQueue returned %s", response.Status)
	}

	b := openBrowser(t, node.URL+"/console/")
	b.open("#/queues/invoices", "Sign in to spoolraft")
	b.write("", "dev"+kb.Enter)
	b.see("SQS attributes and tags")
	b.click(".sqs summary")
	b.shows(".sqs dl", `DelaySeconds\s+30`)
	b.shows(".sqs dl", `Tag team\s+<b>billing</b>`)
	b.screenshot("sqs-attributes")
}
