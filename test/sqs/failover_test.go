package sqs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// startInvocations makes the first attempt of each test case in [invocations]. Each case is one SDK call
// with its retries. The returned function makes the remaining attempts at the given node, and checks which
// messages were stored.
func (s *session) startInvocations() (finish func(*node)) {
	otherKey := s.newKey("send")
	calls := map[string]*invocation{}
	for name, want := range invocations {
		calls[name] = s.standard().invoke(otherKey)
		calls[name].try(s.node, want.attempts[0])
	}
	batch := s.partlyCommitted()
	return func(n *node) {
		for name, call := range calls {
			call.queue = call.through(call.at(n))
			call.try(n, invocations[name].attempts[1:]...)
			call.stored(name, invocations[name].stored)
		}
		batch.queue = batch.through(batch.at(n))
		equal(s, "successful entries", batch.tenEqualBodies(n, 2), 10)
		batch.stored("the batch", 10)
	}
}

func TestAttemptsAreRememberedAcrossAFailover(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 3)
	finish := c.connect(t, c.nodes[0]).startInvocations()
	leader, follower := c.roles(t)
	leader.Kill()
	// Wait for the new leader by creating a queue, which needs one. Otherwise the send attempts that finish
	// makes could have an unknown outcome.
	c.connect(t, follower).standard()
	finish(follower)
}

// A restored cluster starts from a snapshot alone, and gets a new cluster secret. It must still recognize
// the retries of sends that began before the backup, and accept the AWS credentials from that time.
func TestAttemptsAndCredentialsSurviveARestore(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, 1)
	n := c.nodes[0]
	s := c.connect(t, n)
	q := s.fifo("DelaySeconds", "7")
	do(t, s.TagQueue, &sqs.TagQueueInput{QueueUrl: q.url, Tags: pairs("a", "1")})
	attributes := q.attributes()
	finish := s.startInvocations()
	n.cli(t, adminKey, "backup", c.path("backup"))
	n.Stop(t)
	n.cli(t, adminKey, "restore", c.path("backup"), "--node-id", n.Name, "--data", c.path("restored"), "--with-keys")
	n.Data = c.path("restored")
	n.Start(t)
	n.AwaitReady(t)
	finish(n)
	equal(t, "attributes", q.attributes(), attributes)
	equal(t, "tags", q.tags(), pairs("a", "1"))
}

// The clients stay connected to a follower while the leader is killed, and must see no error. By default,
// the test raises each SDK's limit on attempts per call, because a call on an overloaded machine can need
// more. With -all-clients, every SDK keeps its own default limit.
func TestTheDeathOfALeaderRaisesNoError(t *testing.T) {
	t.Parallel()
	sdks := slices.DeleteFunc(chosenClients(), func(c client) bool { return !c.sdk })
	for _, sdk := range sdks {
		sdk.install(t) // Install first, because the leader could change during a long installation.
	}
	c := ownCluster(t, 3)
	_, follower := c.roles(t)
	s := c.connect(t, follower)
	if *allClients {
		s.Client = sqs.New(s.Options(), func(o *sqs.Options) { o.Retryer = retry.NewStandard() })
	}
	programs := map[*program]*queue{}
	for _, sdk := range sdks {
		p, q := s.start(sdk), s.standard()
		p.send(q, "before")
		programs[p] = q
	}
	const messages = 40
	killed := make(chan struct{})
	// The response to a receive can be lost when the leader dies. A standard queue delivers those messages
	// again only after its visibility timeout, so the test shortens that timeout. A FIFO queue returns the
	// same messages when the SDK retries the receive.
	flows := []*flow{{queue: s.standard("VisibilityTimeout", "3")}, {queue: s.fifo()}}
	for _, f := range flows {
		f.start(killed, messages)
	}
	idle := s.standard()
	woken := idle.poll(1)
	for _, f := range flows {
		await.Until(t, "messages to flow", func() bool { return f.deleted.Load() > 0 || t.Failed() })
	}

	var leader *node
	await.Until(t, "a leader other than the clients' node", func() bool {
		if leader, _ = c.roles(t); leader == follower {
			_, _ = roundTrip(leader.request(t, "POST", "/v1/cluster/transfer", "")) // The next iteration checks the result.
		}
		return leader != follower
	})
	leader.Kill()
	close(killed)
	for p, q := range programs {
		p.tell("send " + *q.url + " during")
	}
	for p, q := range programs {
		p.expect("sent")
		q.receive(10, "before", "during")
	}
	idle.send("after")
	if got := woken(); got == nil { // The long poll may have timed out before the send.
		idle.next("after")
	}
	for _, f := range flows {
		f.finish()
	}
}

// flow is a producer and a consumer on one queue, which report any error that the SDK returns.
type flow struct {
	*queue
	workers       sync.WaitGroup
	stopConsumer  context.CancelFunc
	sent, deleted atomic.Int64
	received      []string
}

// start runs the producer and the consumer. After signal is closed, the producer sends as many further
// messages as the last argument says, and then stops.
func (f *flow) start(signal <-chan struct{}, more int) {
	ctx, cancel := context.WithCancel(f.Context())
	f.stopConsumer = cancel
	f.Cleanup(f.workers.Wait)
	failed := func(action string, err error) bool {
		if err != nil && ctx.Err() == nil {
			f.Errorf("%s in %s: %v", action, f.name, err)
		}
		return err != nil
	}
	f.workers.Go(func() {
		n := 0
		for left := more; left > 0; n++ {
			_, err := f.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: f.url, MessageBody: new(fmt.Sprintf("%06d", n)), MessageGroupId: f.group()})
			if failed("send", err) {
				return
			}
			select {
			case <-signal:
				left--
			default:
			}
		}
		f.sent.Store(int64(n))
	})
	f.workers.Go(func() {
		for {
			in := f.receiveInput(10, 20)
			in.ReceiveRequestAttemptId = new(newInvocationID())
			got, err := f.ReceiveMessage(ctx, in)
			if failed("receive", err) {
				return
			}
			for _, m := range got.Messages {
				f.received = append(f.received, *m.Body)
				if _, err := f.DeleteMessage(ctx, f.deleteInput(m)); failed("delete", err) {
					return
				}
				f.deleted.Add(1)
			}
		}
	})
}

// finish requires that every message was stored once and received, in order if the queue is FIFO.
func (f *flow) finish() {
	await.UntilState(f.T, "all messages to be deleted", func() (bool, nativeStats) {
		allSent, stats := f.sent.Load() > 0, f.stats()
		return f.Failed() || allSent && stats.Total == 0, stats
	})
	f.stopConsumer()
	f.workers.Wait()
	equal(f, "stored in "+f.name, f.stats().AddedTotal, int(f.sent.Load()))
	if strings.HasSuffix(f.name, ".fifo") && !slices.IsSorted(f.received) {
		f.Errorf("the order was %v", f.received)
	}
	slices.Sort(f.received)
	equal(f, "received from "+f.name, len(slices.Compact(f.received)), int(f.sent.Load()))
}
