package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/test/support/dice"
)

// Queue is a queue that a workload needs.
type Queue struct {
	Name     string
	Settings history.Settings
	SQS      map[string]string // If not nil, the queue is created through the SQS API with these attributes.
}

// Create makes one attempt to create the queue.
func (q Queue) Create(ctx context.Context, s *Session) *history.Op {
	if q.SQS != nil {
		return s.API.SQSCreateQueue(ctx, client.Attempt{Target: s.Targets[0], Client: s.Client, Invocation: s.invocationID(), Number: 1}, q.Name, q.SQS)
	}
	return s.API.CreateQueue(ctx, s.Targets[0], s.Client, q.Name, q.Settings)
}

// Workload defines what the clients do during a run. Each client repeatedly executes a unit of work, which
// is a short sequence of requests. The methods of a Workload are safe for concurrent use.
type Workload interface {
	// Queues returns the queues to create before the run and to drain after it.
	Queues() []Queue
	// Unit executes one unit of work. It starts no new request once ctx is done.
	Unit(ctx context.Context, s *Session)
	// Finish completes the work that the run left unfinished, such as sends whose outcome is still unknown. It
	// is called once the cluster is healthy again.
	Finish(ctx context.Context, s *Session)
}

// Session holds the state of one client during one unit.
type Session struct {
	API     *client.Client
	Targets []client.Target
	Client  int
	Dice    dice.Dice
	Seed    uint64
	Unit    int64 // the number of this unit for this client, starting at 1
}

// NewSession returns a client's state for one unit of work, which is a short sequence of requests. The
// session has its own random number generator.
func NewSession(api *client.Client, targets []client.Target, seed uint64, clientNumber int, unit int64) *Session {
	return &Session{
		API: api, Targets: targets, Client: clientNumber, Seed: seed, Unit: unit,
		Dice: dice.New(seed, "client", clientNumber, "unit", unit),
	}
}

// fork returns a copy of the session with its own random number generator, for use in another goroutine.
// The generator's seed includes n, so that copies with different n draw different numbers.
func (s *Session) fork(n int) *Session {
	f := *s
	f.Dice = dice.New(s.Seed, "client", s.Client, "unit", s.Unit, "fork", n)
	return &f
}

// anywhere returns a random node.
func (s *Session) anywhere() client.Target { return dice.Pick(s.Dice, s.Targets) }

// elsewhere returns a random node other than the named one, unless that is the only node.
func (s *Session) elsewhere(node string) client.Target {
	others := slices.DeleteFunc(slices.Clone(s.Targets), func(t client.Target) bool { return t.Node == node })
	if len(others) == 0 {
		return s.anywhere()
	}
	return dice.Pick(s.Dice, others)
}

// name returns a name that has the given prefix and is unique to this client's current unit of work.
func (s *Session) name(prefix string) string {
	return fmt.Sprintf("%s-%d-%d", prefix, s.Client, s.Unit)
}

// requestContext returns the context for a single request. It is never canceled, so the end of
// a run does not interrupt requests.
func requestContext() context.Context { return context.Background() }

// wait sleeps for d, and returns false if ctx ends first.
func wait(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// These are the names of the workloads.
const (
	KeyedSend  = "keyed-send"
	Lifecycle  = "lifecycle"
	Pipeline   = "pipeline"
	Window     = "window"
	Mixed      = "mixed"
	Membership = "membership"
	Channel    = "channel"
	Bulk       = "bulk"
	Backlog    = "backlog"
	Revocation = "revocation"
	Expiries   = "expiries"
	Calls      = "calls"
	Results    = "results"

	Delivery        = "delivery"
	OrderedPipeline = "ordered-pipeline"

	SQSStandard = "sqs-standard"
	SQSFIFO     = "sqs-fifo"
)

// about describes each workload, in the same order as the documentation.
var about = []struct{ name, text string }{
	{KeyedSend, "keyed sends, retried with the same key at other nodes after every unknown outcome, with long and short deduplication windows"},
	{Lifecycle, "send, receive, renew, nack, release, fail, recover, discard, ack, including requests with stale tokens"},
	{Pipeline, "messages that move from queue to queue by ack-and-send"},
	{Window, "keyed retries while deduplication windows change and queues are recreated"},
	{Mixed, "all of the above at once"},
	{Bulk, "batches, large messages, delays and long polls, in queues that drain and whose limits change"},
	{Backlog, "a backlog of three times the memory on small disks, which a second queue fills until it is deleted (implies the faults payload-rot and replace)"},
	{Membership, "keyed sends while nodes join and leave, restart and transfer leadership (implies the faults join, leave, transfer and rolling)"},
	{Channel, "deliveries to a channel whose step calls a server that fails, hangs and dies, retried at other nodes until they are done"},
	{Revocation, "API keys that are created, used and revoked, and then tried at every node"},
	{Expiries, "keyed sends to a spool that is far above its quota, until 150,000 messages expire at once (needs a minute to prepare)"},
	{Calls, "sends without keys to a queue without a window, retried as named calls at other nodes"},
	{Results, "jobs of one or two stages with progress, results and cancellations, for which senders wait at any node"},
	{Delivery, "ordered groups of several tenants, backoff and dead letters with keyed receives and repeatable settlements, while queues are paused and jobs run"},
	{OrderedPipeline, "100 ordered groups of several tenants that pass through three queues by repeatable ack-and-send; no lease may time out"},
	{SQSStandard, "a standard queue and its dead-letter queue through the SQS API, with an SDK's retries and with reused invocation ids"},
	{SQSFIFO, "a FIFO queue through the SQS API, with groups, deduplication ids and receive attempt ids"},
}

// List returns a description of the workloads, one per line.
func List() string {
	var b strings.Builder
	for _, w := range about {
		fmt.Fprintf(&b, "  %-18s%s\n", w.name, w.text)
	}
	return b.String()
}

// Names lists the workloads.
func Names() []string {
	var names []string
	for _, w := range about {
		names = append(names, w.name)
	}
	return names
}

// New returns a workload.
func New(name string) (Workload, error) {
	switch name {
	case KeyedSend, Membership:
		return newKeyedSend(), nil
	case Lifecycle:
		return newLifecycle(), nil
	case Pipeline:
		return newPipeline(), nil
	case Window:
		return newWindow(), nil
	case Channel:
		return &channel{}, nil
	case Revocation:
		return &revocation{}, nil
	case Expiries:
		return expiries{newKeyedSend()}, nil
	case Calls:
		return &calls{}, nil
	case Results:
		return &results{}, nil
	case Bulk:
		return newBulk(), nil
	case Backlog:
		return &backlog{}, nil
	case SQSStandard, SQSFIFO:
		return sqs{fifo: name == SQSFIFO}, nil
	case Delivery:
		return &retries{}, nil
	case OrderedPipeline:
		return newOrderedPipeline(), nil
	case Mixed:
		return mixed{newKeyedSend(), newLifecycle(), newPipeline(), newWindow()}, nil
	}
	return nil, fmt.Errorf("there is no workload %q; there are %s", name, strings.Join(Names(), ", "))
}

// mixed combines several workloads, each with its own queues.
type mixed []Workload

// Queues implements Workload.
func (m mixed) Queues() []Queue {
	var all []Queue
	for _, w := range m {
		all = append(all, w.Queues()...)
	}
	return all
}

// Unit implements Workload.
func (m mixed) Unit(ctx context.Context, s *Session) {
	m[s.Dice.IntN(len(m))].Unit(ctx, s)
}

// Finish implements Workload.
func (m mixed) Finish(ctx context.Context, s *Session) {
	for _, w := range m {
		w.Finish(ctx, s)
	}
}

func settings(leaseSeconds, maxRetries, windowSeconds int) history.Settings {
	return history.Settings{
		LeaseTimeoutSeconds: &leaseSeconds, MaxRetries: &maxRetries, DedupWindowSeconds: &windowSeconds,
	}
}
