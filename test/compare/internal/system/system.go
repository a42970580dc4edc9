// Package system starts three-node clusters of the compared systems, and connects clients to them.
package system

import (
	"context"
	"fmt"
	"iter"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// Nodes is the size of every cluster.
const Nodes = 3

const (
	dedupWindow    = 2 * time.Minute // NATS's default
	requestTimeout = 30 * time.Second
	startTimeout   = 3 * time.Minute
)

// Setting is the environment of a cluster.
type Setting struct {
	RoundTrip time.Duration // the latency that is added between nodes
	Fsync     time.Duration // the delay that is added to each fsync
	TLS       bool          // whether clients use TLS and nodes use mutual TLS
	Lazy      bool          // whether NATS and Kafka acknowledge before they fsync, as they do by default
	Journal   bool          // whether each node has an ext4 file system with a journal, which needs root
	Memory    string        // spoolraft's --memory, if not empty
}

// System is a program to measure.
type System struct {
	Name  string
	Start func(context.Context, *Site) (Cluster, error)
	Omits func(Setting, Operation) bool // reports what cannot be measured on this system; may be nil

	HasDrivers bool // whether its clusters are [Driven]
	HasResults bool // whether it is measured with [Queue.Results]
}

// Operation is what a client does with its key and payload.
type Operation int

const (
	Send    Operation = iota
	Resend            // like Send, but the client repeats a failed send with the same key, so a duplicate counts as a success
	Cycle             // a send, a receive and an ack
	Fill              // sends the payload as a batch of equal parts, each with a key of its own
	Drain             // receives and acks as many messages as Fill sends
	Job               // like Send, to a queue that workers consume
	Consume           // a driver consumes the queue, with the system's default limits
)

// Queue describes a queue, stream or topic with three replicas and a deduplication window.
type Queue struct {
	Name      string
	Operation Operation
	Batch     int  // the number of messages in a Fill or Drain
	Ordered   bool // whether a message is delivered only after the previous one is acked

	// Only spoolraft has these.
	Tenants     int  // over how many tenants a Fill spreads its messages
	Subscribers int  // if not 0, a topic of the same name copies to so many queues, of which this is the first
	Results     bool // whether it keeps the results of finished messages
}

// messages splits the payload of a Fill operation into q.Batch equal parts, and yields each part with its
// own key.
func (q Queue) messages(key string, payload []byte) iter.Seq2[string, []byte] {
	size := len(payload) / q.Batch
	return func(yield func(string, []byte) bool) {
		for i := range q.Batch {
			if !yield(key+"-"+strconv.Itoa(i), payload[i*size:][:size]) {
				return
			}
		}
	}
}

// Cluster is a running cluster. Nodes are numbered from 0.
type Cluster interface {
	// Create waits until all replicas of the queue are ready, and returns the node that leads it.
	Create(ctx context.Context, q Queue) (leader int, err error)
	// Connect returns a client of one node, which works until ctx ends.
	Connect(ctx context.Context, q Queue, node int) (load.Client, error)
	Delete(ctx context.Context, q Queue) error
	// Usage returns the resources, such as CPU time, that all nodes have used since they started.
	Usage() (Usage, error)
}

// WorkerSlots is the most messages that a worker holds at a time.
const WorkerSlots = 10

// Working is a [Cluster] that supports the operation [Job].
type Working interface {
	// Worker connects a consumer to one node. The function that it returns passes each payload to handle and then
	// acks its message. That function returns only after a failure, which includes the end of ctx.
	Worker(ctx context.Context, q Queue, node int, handle func(payload []byte)) (run func() error, err error)
}

func nodeName(node int) string { return fmt.Sprint("n", node+1) }

func nodeNumber(name string) (int, error) {
	for node := range Nodes {
		if nodeName(node) == name {
			return node, nil
		}
	}
	return 0, fmt.Errorf("the leader is %q, which is not a node", name)
}

// eventually repeats try until it succeeds. After startTimeout, it returns the last error.
func eventually(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}
