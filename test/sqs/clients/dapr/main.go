//go:build ignore

// This program deploys Dapr's snssqs component once. It is built with -modfile=dapr.mod, so that the tests
// themselves need none of Dapr's modules.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"

	"github.com/dapr/components-contrib/metadata"
	"github.com/dapr/components-contrib/pubsub"
	"github.com/dapr/components-contrib/pubsub/aws/snssqs"
	"github.com/dapr/kit/logger"
)

// changes holds the settings that the second deployment adds.
var changes = map[string]map[string]string{
	"refunded": {"sqsDeadLettersQueueName": "dead", "messageReceiveLimit": "5", "messageMaxNumber": "1", "concurrencyMode": "single"},
}

func main() {
	ctx, kind := context.Background(), os.Getenv("KIND")
	settings := map[string]string{
		"endpoint": os.Getenv("AWS_ENDPOINT_URL"), "region": os.Getenv("AWS_REGION"),
		"accessKey": os.Getenv("AWS_ACCESS_KEY_ID"), "secretKey": os.Getenv("AWS_SECRET_ACCESS_KEY"),
		"consumerID": "billing", "messageVisibilityTimeout": "60", "assetsManagementTimeoutSeconds": "60",
	}
	maps.Copy(settings, changes[kind])
	logs := logger.NewLogger("snssqs")
	logs.SetOutput(os.Stderr)
	component := snssqs.NewSnsSqs(logs)
	if err := component.Init(ctx, pubsub.Metadata{Base: metadata.Base{Properties: settings}}); err != nil {
		log.Fatal(err)
	}
	handle := func(_ context.Context, m *pubsub.NewMessage) error {
		_, err := fmt.Printf("handled %s\n", m.Data)
		return err
	}
	if err := errors.Join(
		component.Subscribe(ctx, pubsub.SubscribeRequest{Topic: "orders"}, handle),
		component.Publish(ctx, &pubsub.PublishRequest{Topic: "orders", Data: []byte(kind)}),
	); err != nil {
		log.Fatal(err)
	}
	select {}
}
