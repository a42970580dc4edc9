package kafka

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// expectJumps fails the test unless a node's status lists exactly these jumps.
func (w *world) expectJumps(i *ingress, want ...jump) {
	w.Helper()
	var got []jump
	for _, j := range i.Status().LatestJumps {
		got = append(got, jump{j.Effect, j.FirstOffset, j.LastOffset + 1, j.Cause})
	}
	if !slices.Equal(got, want) {
		w.Errorf("the jumps are %v, want %v", got, want)
	}
}

// awaitLocated waits until a node has stored the position of the first partition, and has no run for it.
func (w *world) awaitLocated(i *ingress) {
	w.Helper()
	await.Until(w, "a located partition", func() bool {
		s := i.session.Load()
		if s == nil {
			return false
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		p := s.partitions[place{w.topic, 0}]
		return p != nil && p.idle()
	})
}

// readUntil runs a node until the queue holds the given records, and stops it in good order.
func (q *queue) readUntil(stored string, changes ...func(*channel.Intake)) *ingress {
	q.Helper()
	i := q.consume(changes...)
	q.awaitStored(stored)
	q.awaitLocated(i)
	i.Stop(q.Context())
	return i
}

func logTo(text *strings.Builder) func(*channel.Intake) {
	return func(in *channel.Intake) { in.Logger = slog.New(slog.NewTextHandler(text, nil)) }
}

// eachTagForm runs a test with commit metadata that has all of its words, and with one that names only the
// spoolraft cluster and the topic.
func eachTagForm(t *testing.T, test func(t *testing.T, form func(metadata string) string)) {
	t.Parallel()
	t.Run("full", func(t *testing.T) { test(t, strings.Clone) })
	t.Run("short", func(t *testing.T) {
		test(t, func(metadata string) string {
			words := strings.Fields(metadata)
			return strings.Join(slices.Delete(words, 2, len(words)-1), " ")
		})
	})
}

func TestATagBeginsWithTheClusterAndEndsWithTheTopic(t *testing.T) {
	i, id := &ingress{in: channel.Intake{ClusterID: func() string { return "c" }}}, kadm.TopicID{7}
	text := i.tag("kafka", id).String()
	if !strings.HasPrefix(text, fmt.Sprintf("spoolraft:2 %x ", i.clusterTag())) || !strings.HasSuffix(text, fmt.Sprintf(" %x", id[:])) {
		t.Error(text)
	}
}

func TestAMoveContinuesAtTheMirroredOffset(t *testing.T) {
	eachTagForm(t, func(t *testing.T, form func(string) string) {
		for _, newest := range []bool{false, true} {
			q, _ := fakeQueue(t, 1, kfake.ClusterID("old"))
			q.produce(0, "a", "b", "c")
			q.readUntil("a b c")
			metadata := form(q.metadata())
			next := newTopic(t, 1, newFake(t, kfake.ClusterID("new"), kfake.SeedTopics(1, q.topic)).ListenAddrs())
			q.client, q.admin, q.config.Brokers, q.config.Newest = next.client, next.admin, next.config.Brokers, newest
			q.produce(0, "b", "c", "d") // The mirror began late, so its offsets differ.
			q.commitWith(metadata, 2)
			q.expectJumps(q.readUntil("a b c d"), uncertain(2, causeMirrored))
		}
	})
}

// In each case, a channel has read "a" and "b", and finds "c" and "d" when it starts again.
func TestEachJumpIsReportedWithItsOffsets(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		meanwhile func(q *queue)
		stored    string
		want      []jump
	}{
		"nothing":          {func(*queue) {}, "a b c d", nil},
		"a reset in place": {func(q *queue) { q.commit(2) }, "a b c d", nil},
		"a reset back":     {func(q *queue) { q.commit(1) }, "a b b c d", []jump{repeated(1, 2, causeReset)}},
		"a reset forward":  {func(q *queue) { q.commit(3) }, "a b d", []jump{skipped(2, 3, causeReset)}},
		"another group":    {func(q *queue) { q.config.Group += "-2" }, "a b a b c d", []jump{uncertain(0, causeNewSource)}},
		"another channel": {func(q *queue) {
			newQueue(q.world).readUntil("c d", func(in *channel.Intake) { in.Channel = "other" })
		}, "a b", []jump{skipped(2, 4, causeOtherChannel)}},
	} {
		for _, steps := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/steps=", steps), func(t *testing.T) {
				t.Parallel()
				q, _ := fakeQueue(t, 1)
				q.steps = steps
				q.produce(0, "a", "b")
				q.expectJumps(q.readUntil("a b"))
				q.produce(0, "c", "d")
				c.meanwhile(q)
				var logged strings.Builder
				q.expectJumps(q.readUntil(c.stored, logTo(&logged)), c.want...)
				for _, j := range c.want {
					if !mentions(logged.String(), fmt.Sprint("partition=0 first_offset=", j.from), j.cause) {
						t.Errorf("the log is %s", &logged)
					}
				}
			})
		}
	}
}

func TestNewestReportsWhatItSkips(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.config.Newest = true
	q.produce(0, "a", "b")
	q.expectJumps(q.readUntil(""), skipped(0, 2, causeNewest))
}

func TestACrashIsReportedOnlyIfStepsCanRunAgain(t *testing.T) {
	t.Parallel()
	for steps, want := range map[bool][]jump{false: nil, true: {uncertain(0, causeInterrupted)}} {
		q, _ := fakeQueue(t, 1)
		q.steps = steps
		first := q.consume()
		q.awaitLocated(first)
		q.kill(first)
		q.produce(0, "a")
		q.expectJumps(q.readUntil("a"), want...)
	}
}

func TestAnotherProgramInTheGroupIsReported(t *testing.T) {
	q := newQueue(newWorld(t, 1))
	q.produce(0, "a")
	program, err := kgo.NewClient(kgo.SeedBrokers(q.config.Brokers...), kgo.ConsumerGroup(q.config.Group), kgo.ConsumeTopics(q.topic))
	q.must(err)
	defer program.Close()
	await.Until(q, "a record", func() bool { return program.PollFetches(t.Context()).NumRecords() > 0 })
	q.must(program.CommitUncommittedOffsets(t.Context()))
	i := q.consume(withoutQuorum)
	await.Until(q, "a report", func() bool {
		i.check()
		return i.Status().Jumps > 0
	})
	q.expectJumps(i, uncertain(1, causeStranger))
}

func TestAFallbackToAtLeastOnceIsReported(t *testing.T) {
	t.Parallel()
	for versions, want := range map[*kversion.Versions]string{kversion.V2_7_0(): errNoTopicIDs.Error(), kversion.V2_8_0(): ""} {
		q := newQueue(newTopic(t, 1, newFake(t, kfake.MaxVersions(versions)).ListenAddrs()))
		q.produce(0, "a")
		var logged strings.Builder
		i := q.consume(logTo(&logged))
		q.awaitStored("a")
		i.check()
		i.Stop(t.Context())
		if got := i.Status().AtLeastOnce; got != want || strings.Contains(logged.String(), "fallen back") != (want != "") {
			t.Errorf("the reason is %q, want %q; the log is %s", got, want, &logged)
		}
	}
}
