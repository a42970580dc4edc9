package kafka

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/kafkatest"
)

func onTopic(name string, operation kadm.ACLOperation) *kadm.ACLBuilder {
	return forLimitedUser(operation).Topics(name)
}

func onGroup(name string) *kadm.ACLBuilder { return forLimitedUser(kadm.OpRead).Groups(name) }

func forLimitedUser(operation kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + kafkatest.LimitedUser).AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation)
}

func (w *world) allow(acl *kadm.ACLBuilder) {
	w.Helper()
	results, err := w.admin.CreateACLs(w.Context(), acl)
	w.must(err)
	w.must(results[0].Err)
}

func (w *world) revoke(acl *kadm.ACLBuilder) {
	w.Helper()
	results, err := w.admin.DeleteACLs(w.Context(), acl)
	w.must(err)
	w.must(results[0].Err)
}

func (w *world) awaitStatus(i *ingress, what string, holds func(channel.KafkaStatus) bool) {
	w.Helper()
	await.UntilState(w, what, func() (bool, any) {
		i.check()
		s := i.Status()
		return holds(s), s
	})
}

func mentions(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// The test grants the user exactly the ACLs that docs/guides/kafka.md lists, one at a time. The
// channel's Kafka consumer must report each ACL that is still missing.
func TestPermissions(t *testing.T) {
	kafkatest.Need(t)
	t.Parallel()
	b := kafkatest.Shared(t)
	// Use os.Setenv, because t.Setenv does not work in a parallel test. No other test uses these variables.
	const ca, password = channel.SecretPrefix + "LIMITED_CA", channel.SecretPrefix + "LIMITED_PASSWORD"
	if err := errors.Join(os.Setenv(ca, b.CA.Certificate), os.Setenv(password, kafkatest.Password)); err != nil {
		t.Fatal(err)
	}
	encrypted := &channel.KafkaTLS{CA: "${" + ca + "}"}
	user := &channel.KafkaSASL{Mechanism: channel.SASLPlain, Username: kafkatest.LimitedUser, Password: "${" + password + "}"}
	// limited returns a test queue whose Kafka consumer logs in as kafkatest.LimitedUser and reads two topics:
	// the queue's own and another one. The second result gives access to the other topic.
	limited := func(t *testing.T) (*queue, *world) {
		t.Parallel()
		q := newQueue(newTopic(t, 1, []string{b.Plain}))
		other := *q.world
		other.topic += "-other"
		other.create(other.topic, 1, nil)
		q.config.Brokers, q.config.TLS, q.config.SASL, q.config.Topics = []string{b.SASL}, encrypted, user, []string{q.topic, other.topic}
		return q, &other
	}

	t.Run("reading", func(t *testing.T) {
		q, other := limited(t)
		q.config.Newest = true
		q.produce(0, "old")
		other.produce(0, "old")
		q.allow(onTopic(q.topic, kadm.OpRead))
		i := q.consume()
		q.awaitStatus(i, "a forbidden group", func(s channel.KafkaStatus) bool {
			return s.UnreadPartitions > 0 && s.TopicLag == -1 && mentions(s.LastError, "GROUP_AUTHORIZATION_FAILED")
		})
		q.allow(onGroup(q.config.Group))
		q.awaitCommitted(0, 1)
		q.produce(0, "a")
		q.awaitStored("a")
		q.awaitStatus(i, "a forbidden topic", func(s channel.KafkaStatus) bool { return slices.Equal(s.ForbiddenTopics, []string{other.topic}) })

		q.allow(onTopic(other.topic, kadm.OpDescribe))
		q.awaitStatus(i, "a partition that cannot be located", func(s channel.KafkaStatus) bool {
			return s.WaitingPartitions == 1 && mentions(s.LastError, other.topic, "TOPIC_AUTHORIZATION_FAILED")
		})
		q.allow(onTopic(other.topic, kadm.OpRead))
		other.awaitCommitted(0, 1)
		other.produce(0, "b")
		q.awaitStored("a b")
		q.awaitStatus(i, "a healthy channel", func(s channel.KafkaStatus) bool {
			return s.TopicLag == 0 && s.UnreadPartitions+s.WaitingPartitions+len(s.ForbiddenTopics) == 0
		})

		q.revoke(onTopic(other.topic, kadm.OpRead))
		q.awaitStatus(i, "a partition that cannot be fetched", func(s channel.KafkaStatus) bool {
			other.produce(0, "waits")
			return s.WaitingPartitions == 1
		})
		q.revoke(onGroup(q.config.Group))
		q.awaitStatus(i, "an unknown lag", func(s channel.KafkaStatus) bool { return s.Lag == -1 && s.TopicLag == -1 && s.UnreadPartitions == 2 })
	})

	t.Run("dead letters and replay", func(t *testing.T) {
		q, other := limited(t)
		q.steps = true
		letters, replays := q.config.DeadLetterOf(q.topic), q.config.Group+replaySuffix
		q.allow(onTopic(q.topic, kadm.OpRead))
		q.allow(onTopic(other.topic, kadm.OpRead))
		q.allow(onGroup(q.config.Group))
		i := q.consume(func(in *channel.Intake) {
			deliver := in.Deliver
			in.Deliver = func(ctx context.Context, d *channel.Delivery) ([]byte, error) {
				if d.Record.Topic == q.topic || string(d.Body) == "value of hopeless" {
					return fail(ctx, d)
				}
				return deliver(ctx, d)
			}
		})
		q.produce(0, "a", "hopeless")
		waits := func(cause string) {
			t.Helper()
			q.awaitStatus(i, cause, func(s channel.KafkaStatus) bool {
				return s.WaitingPartitions == 1 && mentions(s.LastError, letters, cause)
			})
		}
		waits("TOPIC_AUTHORIZATION_FAILED")
		q.allow(onTopic(letters, kadm.OpWrite))
		waits("creating the topic failed")
		q.allow(onTopic(q.topic, kadm.OpDescribeConfigs))
		q.allow(onTopic(letters, kadm.OpCreate))
		q.awaitCommitted(0, 2)

		stops := func(cause ...string) {
			t.Helper()
			await.UntilState(q, "a replay that stops", func() (bool, any) { // retry, because the broker applies an ACL with a short delay
				r := i.Replay(t.Context())
				return r.Stopped != nil && mentions(r.Stopped.Error(), cause...), r
			})
		}
		stops(replays, "GROUP_AUTHORIZATION_FAILED")
		q.allow(onGroup(replays))
		stops(letters, "TOPIC_AUTHORIZATION_FAILED")
		q.allow(onTopic(letters, kadm.OpRead))
		stops(q.config.DeadLetterOf(other.topic) + ": TOPIC_AUTHORIZATION_FAILED")
		q.awaitStored("a")
		q.allow(onTopic(q.config.DeadLetterOf(other.topic), kadm.OpRead))
		await.UntilState(q, "a complete replay", func() (bool, any) {
			r := i.Replay(t.Context())
			return r.Stopped == nil && r.Failed == 1 && r.Remaining == 0, r
		})
		q.awaitStored("a")
	})
}
