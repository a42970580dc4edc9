package system

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// RabbitMQ runs rabbitmq-server with quorum queues. Erlang's programs must be in the same directory as the
// server, as they are in conda-forge's package.
func RabbitMQ(name, server string) System {
	return System{
		Name: name,
		// Quorum queues always fsync, and the nodes find each other's ports through epmd, which bypasses the relay.
		Omits: func(s Setting, o Operation) bool {
			return s.Lazy || s.RoundTrip > 0 || s.TLS || o == Resend || o == Cycle
		},
		Start: func(ctx context.Context, s *Site) (Cluster, error) {
			bin, err := filepath.Abs(filepath.Dir(server))
			if err != nil {
				return nil, err
			}
			c := &rabbitMQ{site: s, drained: make(chan error)}
			if err := c.startErlang(ctx, bin); err != nil {
				return nil, err
			}
			for node := range Nodes {
				if err := c.startNode(node, server); err != nil {
					return nil, err
				}
			}
			return c, nil
		},
	}
}

type rabbitMQ struct {
	site *Site
	env  []string // the variables of every Erlang program, as arguments for env(1)

	delivered atomic.Int64 // the messages that all consumers have received
	drained   chan error   // gets nil for each batch of them, or a consumer's failure
}

const erlangHost = "@localhost"

func port(address string) string { return address[strings.LastIndex(address, ":")+1:] }

// startErlang starts Erlang's port mapper on a port that the site reserves for spoolraft's gossip. By
// default, a node would start it as a daemon, which would outlive the site.
func (c *rabbitMQ) startErlang(ctx context.Context, bin string) error {
	s, address := c.site, c.site.nodes[0].gossip
	c.env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"),
		"HOME=" + s.dir,
		"ERL_EPMD_ADDRESS=127.0.0.1",
		"ERL_EPMD_PORT=" + port(address),
		"ERL_AFLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
	}
	if err := os.WriteFile(filepath.Join(s.dir, ".erlang.cookie"), []byte(rand.Text()), 0o600); err != nil {
		return err
	}
	if _, err := s.run(filepath.Join(s.dir, "epmd.log"), filepath.Join(bin, "epmd"), "-address", "127.0.0.1", "-port", port(address)); err != nil {
		return err
	}
	return eventually(ctx, func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// command returns the arguments with which env(1) runs an Erlang program.
func (c *rabbitMQ) command(args ...string) []string { return slices.Concat(c.env, args) }

func (c *rabbitMQ) startNode(node int, server string) error {
	s := c.site
	config := fmt.Sprintf("listeners.tcp.1 = %s\ncluster_formation.peer_discovery_backend = classic_config\n", s.nodes[node].client)
	for peer := range Nodes {
		config += fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s\n", peer+1, nodeName(peer)+erlangHost)
	}
	if err := os.WriteFile(s.path(node, ".conf"), []byte(config), 0o600); err != nil {
		return err
	}
	return s.start(node, "env", c.command(
		"RABBITMQ_NODENAME="+nodeName(node)+erlangHost,
		"RABBITMQ_DIST_PORT="+port(s.nodes[node].peer),
		"RABBITMQ_CONFIG_FILE="+s.path(node, ".conf"),
		"RABBITMQ_ENABLED_PLUGINS_FILE="+s.path(node, ".plugins"),
		"RABBITMQ_MNESIA_BASE="+s.path(node, ""),
		"RABBITMQ_LOG_BASE="+s.dir,
		"RABBITMQ_LOGS=-",
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-syslog protocol {rfc3164,udp,[{ip,{127,0,0,1}}]}", // The unused syslog client opens a socket.
		"RABBITMQ_ALLOW_INPUT=true",                                                             // The script then does not fork, so the site measures and kills the node itself.
		server, "-noinput")...)
}

func (c *rabbitMQ) Usage() (Usage, error) { return c.site.usage() }

// dial opens a channel on a connection of its own, which closes when ctx ends.
func (c *rabbitMQ) dial(ctx context.Context, node int) (*amqp.Channel, error) {
	conn, err := amqp.Dial("amqp://" + c.site.nodes[node].client)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.CloseDeadline(time.Now().Add(time.Second)) })
	return conn.Channel()
}

func (c *rabbitMQ) Create(ctx context.Context, q Queue) (leader int, err error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	// A queue gets replicas only on the nodes that have joined, which a node does before it accepts clients.
	var channel *amqp.Channel
	for node := range Nodes {
		if err := eventually(ctx, func() (err error) { channel, err = c.dial(ctx, node); return err }); err != nil {
			return 0, err
		}
	}
	const durable = true
	if _, err := channel.QueueDeclare(q.Name, durable, false, false, false, amqp.Table{amqp.QueueTypeArg: amqp.QueueTypeQuorum}); err != nil {
		return 0, err
	}
	err = eventually(ctx, func() error {
		query := exec.CommandContext(ctx, "env", c.command("rabbitmq-queues", "quorum_status", "--node", nodeName(0)+erlangHost, "--formatter", "json", q.Name)...)
		status, err := query.Output()
		if err != nil {
			return fmt.Errorf("cannot read the queue's status: %w: %s", err, status)
		}
		leader, err = quorumLeader(status)
		return err
	})
	return leader, err
}

// quorumLeader finds the leader in the output of quorum_status. It fails unless all other nodes follow and vote.
func quorumLeader(status []byte) (int, error) {
	var replicas []struct {
		Node       string `json:"Node Name"`
		State      string `json:"Raft State"`
		Membership string
	}
	if err := json.Unmarshal(status, &replicas); err != nil {
		return 0, fmt.Errorf("cannot decode the queue's status: %w: %s", err, status)
	}
	leader, followers := "", 0
	for _, r := range replicas {
		if r.State == "leader" {
			leader = strings.TrimSuffix(r.Node, erlangHost)
		} else if r.State == "follower" && r.Membership == "voter" {
			followers++
		}
	}
	if followers != Nodes-1 {
		return 0, fmt.Errorf("the queue's replicas are not ready: %v", replicas)
	}
	return nodeNumber(leader)
}

func (c *rabbitMQ) Connect(ctx context.Context, q Queue, node int) (load.Client, error) {
	channel, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	if q.Operation == Drain {
		return c.consumer(ctx, channel, q), channel.Qos(q.Batch, 0, false)
	}
	q.Batch = max(q.Batch, 1)
	return func(key string, payload []byte) error { return publish(channel, q, key, payload) }, channel.Confirm(false)
}

// publish sends a batch, and waits until each of its messages is confirmed.
func publish(channel *amqp.Channel, q Queue, key string, payload []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	pending := make([]*amqp.DeferredConfirmation, 0, q.Batch)
	for key, payload := range q.messages(key, payload) {
		message := amqp.Publishing{MessageId: key, Body: payload, DeliveryMode: amqp.Persistent}
		confirmation, err := channel.PublishWithDeferredConfirm("", q.Name, false, false, message)
		if err != nil {
			return err
		}
		pending = append(pending, confirmation)
	}
	for _, confirmation := range pending {
		if stored, err := confirmation.WaitContext(ctx); !stored {
			return errors.Join(errors.New("a message was not confirmed"), err)
		}
	}
	return nil
}

// consumer returns a client that subscribes when it is first called. An operation ends when all consumers
// together have received another batch. It cannot wait for a batch of its own, because RabbitMQ pushes
// messages, and spreads the last ones over all consumers.
func (c *rabbitMQ) consumer(ctx context.Context, channel *amqp.Channel, q Queue) load.Client {
	report := func(err error) {
		select {
		case c.drained <- err:
		case <-ctx.Done():
		}
	}
	consume := func() error {
		deliveries, err := channel.Consume(q.Name, "", false, false, false, false, nil)
		if err != nil {
			return err
		}
		for d := range deliveries {
			if d.DeliveryTag%uint64(q.Batch) == 0 {
				const andEarlier = true
				if err := d.Ack(andEarlier); err != nil {
					return err
				}
			}
			if c.delivered.Add(1)%int64(q.Batch) == 0 {
				report(nil)
			}
		}
		return amqp.ErrClosed
	}
	subscribe := sync.OnceFunc(func() { go func() { report(consume()) }() })
	return func(string, []byte) error {
		subscribe()
		select {
		case err := <-c.drained:
			return err
		case <-time.After(5 * time.Second):
			return errors.New("a batch did not arrive")
		}
	}
}

func (c *rabbitMQ) Worker(ctx context.Context, q Queue, node int, handle func([]byte)) (func() error, error) {
	channel, err := c.dial(ctx, node)
	if err != nil {
		return nil, err
	}
	if err := channel.Qos(WorkerSlots, 0, false); err != nil {
		return nil, err
	}
	deliveries, err := channel.Consume(q.Name, "", false, false, false, false, nil)
	return func() error {
		for d := range deliveries {
			handle(d.Body)
			if err := d.Ack(false); err != nil {
				return err
			}
		}
		return amqp.ErrClosed
	}, err
}

func (c *rabbitMQ) Delete(ctx context.Context, q Queue) error {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	channel, err := c.dial(ctx, 0)
	if err == nil {
		_, err = channel.QueueDelete(q.Name, false, false, false)
	}
	return err
}
