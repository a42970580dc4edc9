package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// NATS runs nats-server with JetStream and file storage.
func NATS(name, binary string) System {
	return System{Name: name, HasDrivers: true, Start: func(_ context.Context, s *Site) (Cluster, error) {
		for node := range Nodes {
			config := s.path(node, ".conf")
			if err := os.WriteFile(config, []byte(natsConfig(s, node)), 0o600); err != nil {
				return nil, err
			}
			if err := s.start(node, binary, "-c", config); err != nil {
				return nil, err
			}
		}
		return jetStream{s}, nil
	}}
}

func natsConfig(s *Site, node int) string {
	var routes []string
	for _, a := range s.nodes {
		routes = append(routes, "nats://"+a.advertised)
	}
	tls, sync := "", "sync_interval: always"
	if dir := s.certificates(node); s.TLS {
		tls = fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q }", dir+"/tls.crt", dir+"/tls.key", dir+"/ca.crt")
	}
	if s.Lazy {
		sync = ""
	}
	a := s.nodes[node]
	// The default max_payload is 1 MiB including headers, which is too small for a 1 MiB payload.
	return fmt.Sprintf(`server_name: %s
listen: %q
max_payload: 2MB
%s
cluster {
  name: compare
  listen: %q
  advertise: %q
  routes: [%s]
  %s
}
jetstream {
  store_dir: %q
  %s
}
`, nodeName(node), a.client, tls, a.peer, a.advertised, strings.Join(routes, ", "), tls, s.path(node, ""), sync)
}

type jetStream struct{ site *Site }

const (
	consumerName = "workers"
	wrongStream  = 10060   // the error code of a publish that expects another stream
	mostWorkers  = 1 << 16 // By default, a consumer refuses more than 512 waiting requests.
	// NATS never responds to a publish that went to a dead leader, so the client can retry only after a
	// timeout. resendTimeout is short, so that the client retries soon.
	resendTimeout = 100 * time.Millisecond
)

func (c jetStream) Usage() (Usage, error) { return c.site.usage() }

// dial opens a connection to one node. The connection never moves to another node, and closes when ctx
// ends.
func (c jetStream) dial(ctx context.Context, node int) (jetstream.JetStream, error) {
	options := []nats.Option{nats.NoReconnect(), nats.Timeout(requestTimeout)}
	if c.site.TLS {
		options = append(options, nats.Secure(c.site.clientTLS))
	}
	conn, err := nats.Connect(c.site.nodes[node].client, options...)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, conn.Close)
	return jetstream.New(conn, jetstream.WithDefaultTimeout(requestTimeout), jetstream.WithPublishAsyncTimeout(requestTimeout))
}

func (c jetStream) Create(ctx context.Context, q Queue) (leader int, err error) {
	config := jetstream.StreamConfig{Name: q.Name, Replicas: Nodes, Storage: jetstream.FileStorage, Duplicates: dedupWindow}
	consumed := q.Operation == Cycle || q.Operation == Fill || q.Operation == Job || q.Operation == Consume
	if consumed {
		config.Retention = jetstream.WorkQueuePolicy
	}
	err = eventually(ctx, func() error {
		// Use a short timeout, because a cluster without a leader does not respond at all. Creating the stream is
		// safe to repeat.
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond+20*(c.site.RoundTrip+c.site.Fsync))
		defer cancel()
		js, err := c.dial(ctx, 0)
		if err != nil {
			return err
		}
		stream, err := js.CreateStream(ctx, config)
		if err != nil {
			return err
		}
		info, err := stream.Info(ctx)
		if err != nil {
			return err
		}
		if info.Cluster == nil || len(info.Cluster.Replicas) != Nodes-1 || slices.ContainsFunc(info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current }) {
			return errors.New("the stream's replicas are not ready")
		}
		if leader, err = nodeNumber(info.Cluster.Leader); err != nil || !consumed {
			return err
		}
		_, err = stream.CreateConsumer(ctx, consumerConfig(q))
		return err
	})
	return leader, err
}

func consumerConfig(q Queue) jetstream.ConsumerConfig {
	config := jetstream.ConsumerConfig{Durable: consumerName, AckPolicy: jetstream.AckExplicitPolicy, MaxWaiting: mostWorkers}
	switch {
	case q.Ordered:
		config.MaxAckPending = 1
	case q.Operation != Consume:
		config.MaxAckPending = -1
	}
	return config
}

func (c jetStream) Connect(ctx context.Context, q Queue, node int) (load.Client, error) {
	js, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	client := natsClient{js: js, q: q}
	// A node that has just started may lack a route to the stream's leader, and would fail the first requests.
	err = eventually(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := js.Publish(ctx, q.Name, nil, jetstream.WithExpectStream("another"))
		if refusal, ok := errors.AsType[*jetstream.APIError](err); ok && refusal.ErrorCode == wrongStream {
			return nil
		}
		return fmt.Errorf("the stream did not refuse a probe: %w", err)
	})
	if err != nil {
		return nil, err
	}
	if q.Operation == Cycle || q.Operation == Drain {
		if client.consumer, err = js.Consumer(ctx, q.Name, consumerName); err != nil {
			return nil, err
		}
	}
	return []load.Client{Send: client.send, Resend: client.resend, Cycle: client.cycle, Fill: client.fill, Drain: client.drain, Job: client.send}[q.Operation], nil
}

func (c jetStream) Worker(ctx context.Context, q Queue, node int, handle func([]byte)) (func() error, error) {
	js, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	consumer, err := js.Consumer(ctx, q.Name, consumerName)
	if err != nil {
		return nil, err
	}
	// A worker that misses the heartbeats of its pull request makes a new one, instead of failing.
	messages, err := consumer.Messages(jetstream.PullMaxMessages(WorkerSlots), jetstream.WithMessagesErrOnMissingHeartbeat(false))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, messages.Stop)
	return func() error {
		for {
			message, err := messages.Next()
			if err != nil {
				return err
			}
			handle(message.Data())
			if err := message.Ack(); err != nil {
				return err
			}
		}
	}, nil
}

func (c jetStream) Command(language Language, task load.Task, node int) []string {
	scheme := "nats://"
	if c.site.TLS {
		scheme = "tls://"
	}
	task.System = "nats"
	task.Nodes = scheme + c.site.nodes[node].client
	return driverCommand(c.site.spoolraft, language, task)
}

func (c jetStream) Counter(ctx context.Context, q Queue, node int) (func() (int, error), error) {
	js, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	return func() (int, error) {
		stream, err := js.Stream(ctx, q.Name)
		if err != nil {
			return 0, err
		}
		return int(stream.CachedInfo().State.Msgs), nil
	}, nil
}

func (c jetStream) Delete(ctx context.Context, q Queue) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	js, err := c.dial(ctx, 0)
	if err != nil {
		return err
	}
	return js.DeleteStream(ctx, q.Name)
}

// natsClient is one client of the NATS cluster. It derives its contexts from context.Background, which has
// no lock. With a shared cancelable parent, all clients would contend for that parent's lock.
type natsClient struct {
	js       jetstream.JetStream
	q        Queue
	consumer jetstream.Consumer
}

func (c natsClient) send(key string, payload []byte) error {
	_, err := c.js.Publish(context.Background(), c.q.Name, payload, jetstream.WithMsgID(key))
	return err
}

// resend publishes a message once. It disables the library's retries and leaves retrying to the caller,
// because the library would wait 250 ms before each retry.
func (c natsClient) resend(key string, payload []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), resendTimeout)
	defer cancel()
	_, err := c.js.Publish(ctx, c.q.Name, payload, jetstream.WithMsgID(key), jetstream.WithRetryAttempts(0))
	return err
}

func (c natsClient) cycle(key string, payload []byte) error {
	if err := c.send(key, payload); err != nil {
		return err
	}
	return c.consume(1)
}

func (c natsClient) fill(key string, payload []byte) error {
	pending := make([]jetstream.PubAckFuture, 0, c.q.Batch)
	for key, payload := range c.q.messages(key, payload) {
		ack, err := c.js.PublishAsync(c.q.Name, payload, jetstream.WithMsgID(key))
		if err != nil {
			return err
		}
		pending = append(pending, ack)
	}
	for _, ack := range pending {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		}
	}
	return nil
}

func (c natsClient) drain(string, []byte) error { return c.consume(c.q.Batch) }

// consume receives and acks count messages. It waits only for the confirmation of the last ack.
func (c natsClient) consume(count int) error {
	batch, err := c.consumer.Fetch(count, jetstream.FetchMaxWait(5*time.Second))
	if err != nil {
		return err
	}
	for message := range batch.Messages() {
		if count--; count == 0 {
			return message.DoubleAck(context.Background())
		}
		if err := message.Ack(); err != nil {
			return err
		}
	}
	return errors.Join(fmt.Errorf("%d messages did not arrive", count), batch.Error())
}
