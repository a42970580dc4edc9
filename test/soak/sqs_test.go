//go:build docker

package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

type object = map[string]any

// callSQS calls an action on the queue "sqs".
func (y *cycle) callSQS(ctx context.Context, action string, input object, output any) error {
	url := y.url(sqsPort)
	input["QueueUrl"] = url + "/000000000000/sqs"
	body, err := json.Marshal(input)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/", strings.NewReader(string(body)))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-amz-json-1.0")
	request.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	// With these two headers of the SDKs, the server remembers each send in case it is retried.
	request.Header.Set("Amz-Sdk-Invocation-Id", fmt.Sprintf("%08x-0000-4000-8000-%012x", rand.Uint32(), rand.Uint64N(1<<48)))
	request.Header.Set("Amz-Sdk-Request", "attempt=1; max=3")
	parts.NewSigner(y.credentials.AccessKeyID, y.credentials.SecretAccessKey, time.Now()).Sign(request, string(body))
	response, err := do(y.connections, request)
	if err != nil {
		return err
	}
	return json.Unmarshal(response, output)
}

func (y *cycle) sendSQS(ctx context.Context, id string) error {
	return y.ledger.send([]string{id}, []string{"sqs"}, func() error {
		return y.callSQS(ctx, "SendMessage", object{"MessageBody": string(payload(id, messageBytes))}, &object{})
	})
}

// consumeSQS ignores errors, because the messages return when their leases expire.
func (y *cycle) consumeSQS(ctx context.Context) {
	for ctx.Err() == nil {
		var received struct {
			Messages []struct{ Body, ReceiptHandle string }
		}
		if y.callSQS(ctx, "ReceiveMessage", object{"MaxNumberOfMessages": 10, "WaitTimeSeconds": 5}, &received) != nil {
			sleep.For(ctx, 100*time.Millisecond)
		}
		var entries []object
		for i, m := range received.Messages {
			y.ledger.receive("sqs", []byte(m.Body))
			entries = append(entries, object{"Id": fmt.Sprint(i), "ReceiptHandle": m.ReceiptHandle})
		}
		if len(entries) > 0 {
			_ = y.callSQS(ctx, "DeleteMessageBatch", object{"Entries": entries}, &object{})
		}
	}
}
