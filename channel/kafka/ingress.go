package kafka

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/internal/sleep"
	"github.com/spoolraft/spoolraft/internal/throttle"
)

// ingress implements [channel.Ingress]. It runs one [session], which is one membership in the consumer
// group, at a time.
type ingress struct {
	config *channel.KafkaIngress
	in     channel.Intake
	timers timers
	turns  turns
	status status

	memory  *memory      // shared with the node's other channels
	holding atomic.Int64 // the channel's part of [pool.slow]
	codecs  kgo.Decompressor
	pauses  throttle.Log // limits the reports of a lack of memory
	queues  queueCount

	passed        atomic.Uint64 // see [channel.KafkaStatus.PassedRecords]
	lacksTopicIDs atomic.Bool
	lastCheck     lastCheck
	replaying     sync.RWMutex // each running replay of dead letters holds the read lock

	beginning turns           // a lock that guards the begun map
	begun     map[string]bool // the topics whose start positions are known to be stored; used with the setting "start": "newest"

	options []kgo.Opt   // the options that all clients share
	client  *kgo.Client // sends admin requests and produces dead letters; it joins no group
	admin   *kadm.Client
	made    sync.Map // the dead-letter topics that are known to exist

	working context.Context // ends when the ingress stops; no new work starts after that
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	session atomic.Pointer[session]
}

// Within returns a [channel.StartKafka] whose ingresses together keep to a node's memory budget.
func Within(budget Budget) channel.StartKafka {
	shared := newMemory(budget)
	return func(config *channel.KafkaIngress, in channel.Intake) (channel.Ingress, error) {
		i, err := start(config, in, shared, timers{delivery: time.After, outage: time.After})
		if err != nil {
			return nil, err
		}
		return i, nil
	}
}

func start(config *channel.KafkaIngress, in channel.Intake, m *memory, t timers) (*ingress, error) {
	i := &ingress{config: config, in: in, memory: m, timers: t, turns: newTurns(in.Concurrency)}
	i.beginning, i.begun = newTurns(1), map[string]bool{}
	i.status.leftovers, i.status.stats = map[partitionID]leftover{}, channel.KafkaStatus{Lag: -1, TopicLag: -1}
	secured, err := security(config, in)
	if err != nil {
		return nil, err
	}
	i.options = append(secured,
		kgo.SeedBrokers(config.Brokers...), kgo.ClientID(clientID(in)), kgo.MetadataMaxAge(metadataAge), kgo.MetadataMinAge(metadataPause))
	if err := kgo.ValidateOpts(i.memberOptions()...); err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(slices.Concat(i.options, letterOptions(), expandOptions(m))...)
	if err != nil {
		return nil, err
	}
	i.client, i.admin = client, kadm.NewClient(client)
	limited := client.OptValue(kgo.WithDecompressor).(kgo.Decompressor) // Only a client can make a decompressor with a limit.
	i.codecs = anyWindow{limited, uint64(m.maxBatch)}
	i.working, i.stop = context.WithCancel(context.Background())
	m.channels.Add(1)
	context.AfterFunc(i.working, func() { m.channels.Add(-1) })
	i.tasks.Go(i.run)
	i.tasks.Go(i.watch)
	return i, nil
}

// clientID returns a client ID that shows the channel and the node in the brokers' logs and
// tools.
func clientID(in channel.Intake) string { return "spoolraft-" + in.Channel + "-" + in.Node }

// Stop implements [channel.Ingress]. It leaves the consumer group, which commits the positions unless the
// broker is unavailable.
func (i *ingress) Stop(ctx context.Context) {
	i.stop()
	i.tasks.Wait()
	if s := i.session.Load(); s != nil {
		s.leave(ctx)
	}
	i.client.Close()
}

// run keeps this node in the Kafka consumer group until the ingress stops. Whenever a session ends, it
// starts a new one.
func (i *ingress) run() {
	for i.awaitQuorum() {
		m, ok := i.identify()
		if !ok || !i.beginNewest() {
			return
		}
		s, err := i.join(m)
		if err != nil { // unexpected, because the start function has validated the client options
			i.warn(err, "cannot join the Kafka consumer group")
			return
		}
		i.session.Store(s)
		if s.poll(); i.working.Err() != nil {
			return // Do not leave the consumer group here, because [ingress.Stop] does that.
		}
		graceCtx, cancel := context.WithTimeout(i.working, grace)
		s.leave(graceCtx)
		cancel()
		i.session.Store(nil)
		if !sleep.For(i.working, metadataPause) { // let the cached metadata expire, so that identify gets current IDs for the next session
			return
		}
	}
}

// identify returns the metadata with the IDs of the Kafka cluster and its topics. It retries
// until it succeeds, and reports false if the ingress stops first.
func (i *ingress) identify() (metadata, bool) {
	for wait := newBackoff(i.timers.outage); ; {
		m, err := i.describe(i.working, i.config.Topics...)
		if err == nil {
			return m, true
		}
		if i.working.Err() == nil {
			i.warn(err, "cannot connect to Kafka; retrying", "brokers", i.config.Brokers)
		}
		if !wait.pause(i.working, outageWait) {
			return m, false
		}
	}
}
