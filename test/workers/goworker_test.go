package workers

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// asGoWorker is the first argument with which the test binary runs as the Go worker.
const asGoWorker = "go-worker"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == asGoWorker {
		if err := runGoWorker(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		syscall.Exit(0) // Under the race detector, os.Exit would wait for a second.
	}
	os.Exit(m.Run())
}

func runGoWorker(args []string) error {
	f := flag.NewFlagSet(asGoWorker, flag.ExitOnError)
	spool, concurrency := f.String("spool", "", ""), f.Int("concurrency", 0, "")
	timeout, drain, lease := f.Int("timeout", 0, ""), f.Int("drain-timeout", 0, ""), f.Int("lease", 0, "")
	_ = f.Parse(args) // Parse exits on an error.
	config := client.Config{Nodes: strings.Split(os.Getenv("SPOOLER_API"), ","), Key: os.Getenv("SPOOLER_KEY"), Spool: *spool, InOrder: true}
	c, err := client.New(config)
	if err != nil {
		return err
	}
	config.Timeout = 2 * time.Minute
	patient, err := client.New(config)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	consumer := client.Consumer{
		Client: c, Queue: f.Arg(0), Workers: *concurrency,
		Handle:  func(ctx context.Context, d *client.Delivery) error { return handle(ctx, patient, d) },
		Timeout: seconds(*timeout), DrainFor: seconds(*drain), LeaseFor: seconds(*lease),
		OnError: func(err error) { log.Print(strings.SplitN(err.Error(), "\n", 2)[0]) },
	}
	return consumer.Run(ctx)
}

func handle(ctx context.Context, c *client.Client, d *client.Delivery) error {
	fmt.Printf("start %s\n", d.Payload)
	if exists("down") {
		return errors.New("the database is down")
	}
	switch strings.Fields(string(d.Payload))[0] {
	case "poison":
		panic("unexpected payload")
	case "fatal":
		time.Sleep(200 * time.Millisecond)
		syscall.Exit(1)
	case "brief":
		time.Sleep(500 * time.Millisecond)
	case "invalid":
		return client.Permanent(errors.New("no such customer"))
	case "later":
		if !exists("go") {
			return client.NotNow(3*time.Second, errors.New("the service is busy"))
		}
	case "forward":
		if _, err := c.Send(ctx, "next", client.Message{}); err != nil {
			return err
		}
	case "publish":
		if _, err := c.AckAndPublish(ctx, d.Lease, "events", client.Message{Payload: d.Payload}); err != nil {
			return err
		}
	case "busy":
		if err := c.Postpone(ctx, d.Lease, time.Hour, "the service is busy"); err != nil {
			return err
		}
	case "import":
		if err := importBatch(ctx, c); err != nil {
			return err
		}
	case "settle":
		if err := c.Ack(ctx, d.Lease); err != nil {
			return err
		}
		fallthrough
	case "wait":
		for !exists("go") {
			select {
			case <-time.After(200 * time.Millisecond):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	case "stuck":
		time.Sleep(10 * time.Minute)
	}
	fmt.Printf("done %s\n", d.Payload)
	return nil
}

func importBatch(ctx context.Context, c *client.Client) error {
	var file batchFile
	text, err := os.ReadFile("batch.json")
	if err := errors.Join(err, json.Unmarshal(text, &file)); err != nil {
		return err
	}
	var messages []client.Message
	for _, item := range file.Items {
		messages = append(messages, client.Message{Payload: []byte(item["payload"]), Group: item["group"]})
	}
	_, err = c.SendBatch(ctx, "next", messages)
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
