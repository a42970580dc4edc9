package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func connect() *client.Client {
	c, err := client.New(client.Config{Nodes: []string{address}, Key: "dev"})
	if err != nil {
		log.Fatal(err)
	}
	return c
}

func Example() {
	ctx := context.Background()
	c, err := client.New(client.Config{
		Nodes: []string{address}, // List all nodes of the cluster, such as http://10.0.0.1:8080.
		Key:   "dev",
	})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := c.CreateQueue(ctx, "orders", client.Settings{DedupWindowSeconds: new(3600)}); err != nil {
		log.Fatal(err)
	}
	order := client.Message{Key: "order-1042", Payload: []byte("two lamps")}
	for range 2 {
		sent, err := c.Send(ctx, "orders", order)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("stored already:", sent.Duplicate)
	}
	d, err := c.Receive(ctx, "orders", 20*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", d.Payload)
	if err := c.Ack(ctx, d.Lease); err != nil {
		log.Fatal(err)
	}
	// Output:
	// stored already: false
	// stored already: true
	// two lamps
}

func ExampleError() {
	c := connect()
	_, err := c.Send(context.Background(), "nowhere", client.Message{Payload: []byte("two lamps")})
	var e *client.Error
	switch {
	case errors.Is(err, client.QueueNotFound) && errors.As(err, &e):
		fmt.Println("there is no queue", e.Details.Queue)
	case errors.Is(err, client.Refused):
		fmt.Println("not stored, and never will be:", err)
	case errors.Is(err, client.Unknown):
		fmt.Println("it may be stored:", err)
	}
	// Output: there is no queue nowhere
}

func ExampleClient_SendBatch() {
	ctx, c := context.Background(), connect()
	if _, err := c.CreateQueue(ctx, "parcels", client.Settings{DedupWindowSeconds: new(3600)}); err != nil {
		log.Fatal(err)
	}
	results, err := c.SendBatch(ctx, "parcels", []client.Message{
		{Key: "parcel-1", Payload: []byte("a lamp")},
		{Key: "parcel-2", Payload: []byte("a chair")},
		{Key: "parcel-1", Payload: []byte("a lamp")},
	})
	if err != nil {
		log.Fatal(err) // To see which messages failed, inspect results.
	}
	fmt.Println("the third is the first:", results[2].Duplicate && results[2].ID == results[0].ID)
	// Output: the third is the first: true
}

func ExampleConsumer() {
	c := connect()
	ctx, stop := context.WithCancel(context.Background()) // A real program would use signal.NotifyContext.
	defer stop()
	if _, err := c.CreateQueue(ctx, "mails", client.Settings{}); err != nil {
		log.Fatal(err)
	}
	if _, err := c.Send(ctx, "mails", client.Message{Payload: []byte("hello")}); err != nil {
		log.Fatal(err)
	}
	consumer := client.Consumer{
		Client: c,
		Queue:  "mails",
		Handle: func(ctx context.Context, d *client.Delivery) error {
			fmt.Printf("%s\n", d.Payload)
			stop()
			return nil // Returning nil acks the message. An error would cause a retry.
		},
	}
	if err := consumer.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: hello
}

func ExampleClient_AckAndSend() {
	ctx, c := context.Background(), connect()
	for _, queue := range []string{"baskets", "bills"} {
		if _, err := c.CreateQueue(ctx, queue, client.Settings{}); err != nil {
			log.Fatal(err)
		}
	}
	if _, err := c.Send(ctx, "baskets", client.Message{Payload: []byte("two lamps")}); err != nil {
		log.Fatal(err)
	}
	d, err := c.Receive(ctx, "baskets", time.Second)
	if err != nil {
		log.Fatal(err)
	}
	// The ack of the basket and the send of the bill either both happen or both fail.
	if _, err := c.AckAndSend(ctx, d.Lease, "bills", client.Message{Payload: []byte("two lamps: 60.00")}); err != nil {
		log.Fatal(err)
	}
	s, err := c.Stats(ctx, client.List{}, "baskets", "bills")
	if err != nil {
		log.Fatal(err)
	}
	for _, q := range s.Queues.Items {
		fmt.Println(q.Name, q.Stats.Total)
	}
	// Output:
	// baskets 0
	// bills 1
}
