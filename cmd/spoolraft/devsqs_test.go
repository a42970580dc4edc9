package main

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestDevOffersSQSAtEveryNode uses the addresses that dev prints.
func TestDevOffersSQSAtEveryNode(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	p := devStarted(t, nil, "--nodes", "3", "--sqs", "127.0.0.1:0")
	addresses := regexp.MustCompile(`(?m)^  SQS: (\S+)$`).FindAllStringSubmatch(p.stdout.String(), -1)
	if len(addresses) != 3 {
		t.Fatalf("dev printed %s", p.stdout)
	}
	for i, step := range [][2]string{
		{"Action=CreateQueue&QueueName=q", addresses[0][1] + "/000000000000/q"},
		{"Action=SendMessage&QueueUrl=q&MessageBody=hello", "<MessageId>"},
		{"Action=ReceiveMessage&QueueUrl=q&WaitTimeSeconds=20&VisibilityTimeout=0", "<Body>hello</Body>"},
	} {
		await.UntilState(t, step[0], func() (bool, string) { // An election can make an attempt fail.
			response, err := http.Post(addresses[i][1], "application/x-www-form-urlencoded", strings.NewReader(step[0]))
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return strings.Contains(string(body), step[1]), string(body)
		})
	}
}
