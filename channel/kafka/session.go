package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/channel"
)

const (
	// sessionTimeout is how long Kafka waits before it reassigns a dead node's partitions.
	sessionTimeout = 10 * time.Second
	// grace is how long a delivery may continue once its partition is revoked. It is shorter
	// than the group's rebalance timeout of one minute.
	grace = 30 * time.Second
	// metadataAge is how long it can take to notice new partitions.
	metadataAge = time.Minute
	// metadataPause is the shortest time between two routine requests for metadata.
	metadataPause = time.Second
	leaveTimeout  = 5 * time.Second
	// reportEvery is how often a fetch error that persists is logged.
	reportEvery = time.Minute
)

// session is one membership in the consumer group. It ends when the [ingress] stops or the node loses
// contact with the Raft quorum. It also ends when a topic is recreated, because the session's Kafka client
// would keep the old topic's ID.
type session struct {
	*ingress
	cluster string // Kafka's cluster ID
	member  *kgo.Client
	kill    context.CancelFunc // cancels the client, including any request in progress

	active     context.Context
	end        context.CancelFunc
	background sync.WaitGroup
	committing turns
	describing turns // lets partitions that fail together share one request for metadata

	mu         sync.Mutex
	partitions map[place]*partition // the partitions that are assigned to this node
	topicIDs   map[string]kadm.TopicID
	dropped    map[place]bool       // partitions that failed before [session.assigned] saw them; the Kafka client will never assign them
	fetchers   map[int32]*fetcher   // by broker
	reported   map[string]time.Time // when [session.warnRarely] last logged each problem
}

// place is a partition of a topic.
type place struct {
	topic     string
	partition int32
}

func (p place) String() string { return fmt.Sprintf("%s/%d", p.topic, p.partition) }

// groupOptions returns the options of a client that reads topics as a member of a group.
func (i *ingress) groupOptions(group string, topics []string) []kgo.Opt {
	return append(slices.Clone(i.options),
		kgo.ConsumeTopics(topics...),
		kgo.ConsumerGroup(group),
		kgo.SessionTimeout(sessionTimeout),
		kgo.BlockRebalanceOnPoll(),
		kgo.DisableAutoCommit(),
	)
}

// memberOptions returns the options of the client that joins the channel's group.
func (i *ingress) memberOptions() []kgo.Opt {
	return append(i.groupOptions(i.config.Group, i.config.Topics),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // [session.locate] chooses the offset instead
	)
}

func (i *ingress) join(m metadata) (*session, error) {
	s := &session{
		ingress: i, cluster: m.cluster, committing: newTurns(1), describing: newTurns(1),
		partitions: map[place]*partition{}, topicIDs: map[string]kadm.TopicID{}, dropped: map[place]bool{},
		fetchers: map[int32]*fetcher{}, reported: map[string]time.Time{},
	}
	for name, topic := range m.topics {
		if topic.Err == nil {
			s.topicIDs[name] = topic.ID
		}
	}
	s.active, s.end = context.WithCancel(i.working)
	var life context.Context
	life, s.kill = context.WithCancel(context.Background())
	s.mu.Lock() // block the client's callbacks until s.member is set
	defer s.mu.Unlock()
	var err error
	s.member, err = kgo.NewClient(append(i.memberOptions(), kgo.WithContext(life),
		kgo.AdjustFetchOffsetsFn(s.assigned), kgo.OnPartitionsRevoked(s.revoked), kgo.OnPartitionsLost(s.lost))...)
	if err != nil {
		return nil, err
	}
	s.member.PauseFetchTopics(i.config.Topics...) // The fetchers read them instead.
	s.background.Go(s.keepCommitting)
	s.background.Go(s.watchQuorum)
	return s, nil
}

// leave ends the session and leaves the group. It waits for the running deliveries, and cancels
// them when ctx ends.
func (s *session) leave(ctx context.Context) {
	s.end()
	s.stopRuns(ctx, everyPartition)
	defer time.AfterFunc(leaveTimeout, s.kill).Stop()
	s.member.CloseAllowingRebalance()
	s.kill()
	s.background.Wait()
	s.forget(everyPartition)
}

// poll watches the membership until the session ends.
func (s *session) poll() {
	for s.active.Err() == nil {
		ctx, cancel := context.WithTimeout(s.active, commitEvery)
		s.member.PollFetches(ctx).EachError(s.noteError)
		cancel()
		s.member.AllowRebalance()
	}
}

// noteError handles an error that the group member reports.
func (s *session) noteError(topic string, number int32, err error) {
	switch at := (place{topic, number}); {
	case pollEnded(err):
	case topic == "":
		s.warnRarely(err, "this node is not in its Kafka consumer group; retrying", "group", s.config.Group)
	case errors.Is(err, kerr.UnknownTopicID):
		s.topicDeleted(err, topic)
	default:
		s.warnRarely(err, "Kafka topic cannot be read", "topic", topic)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.dropped[at] = s.partitions[at] == nil
	}
}

// warnRarely is like [ingress.warn], but reports the same problem only once in [reportEvery].
func (s *session) warnRarely(err error, what string, args ...any) {
	problem := fmt.Sprint(args, err)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.reported, func(_ string, at time.Time) bool { return time.Since(at) >= reportEvery })
	if _, recent := s.reported[problem]; !recent {
		s.reported[problem] = time.Now()
		s.warn(err, what, args...)
	}
}

// pollEnded reports whether a fetch error only means that the poll's context has ended.
func pollEnded(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// assigned has [session.locate] choose the position of each new partition. The group's committed offset
// can be wrong, for example if Kafka has since truncated the partition.
func (s *session) assigned(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, numbers := range offsets {
		for n := range numbers {
			numbers[n] = kgo.NewOffset().At(0) // a placeholder that needs no offset lookup; the real position is chosen before the first fetch
			if at := (place{topic, n}); s.partitions[at] == nil {
				s.partitions[at] = &partition{at: at, position: nowhere, committed: nowhere, rechecked: -1}
				s.memory.partitions.Add(1)
				delete(s.dropped, at)
				s.relocate(s.partitions[at])
			}
		}
	}
	return offsets, nil
}

// revoked waits for the deliveries of the given partitions, commits their positions and gives
// them up. The client calls it in every rebalance, usually with no partitions.
func (s *session) revoked(ctx context.Context, _ *kgo.Client, partitions map[string][]int32) {
	s.count(func(stats *channel.KafkaStatus) { stats.Rebalances++ })
	if len(partitions) == 0 {
		return
	}
	graceCtx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	s.stopRuns(graceCtx, among(partitions))
	outdated := func(p *partition) bool { return p.moved() || p.leaving && p.atLeastOnce }  // see [tag.open]
	if err := s.commit(ctx, outdated); err != nil && !errors.Is(err, kerr.UnknownTopicID) { // [session.topicDeleted] logs a deleted topic
		s.warn(err, "cannot commit Kafka offsets before a rebalance; the latest records may be read again")
	}
	s.forget(among(partitions))
}

// lost is called by the Kafka client for partitions that other nodes may already be reading. It cancels
// their deliveries at once, and drops the partitions without a commit.
func (s *session) lost(ctx context.Context, _ *kgo.Client, partitions map[string][]int32) {
	over, cancel := context.WithCancel(ctx)
	cancel()
	s.stopRuns(over, among(partitions))
	s.forget(among(partitions))
}

func everyPartition(*partition) bool { return true }

func among(partitions map[string][]int32) func(*partition) bool {
	return func(p *partition) bool { return slices.Contains(partitions[p.at.topic], p.at.partition) }
}

// stopRuns stops the background tasks of the selected partitions. Deliveries in progress may continue
// until ctx ends.
func (s *session) stopRuns(ctx context.Context, selected func(*partition) bool) {
	var runs []*run
	s.mu.Lock()
	for _, p := range s.partitions {
		if !selected(p) {
			continue
		}
		if p.leaving = true; p.run != nil {
			runs = append(runs, p.run)
		}
	}
	s.mu.Unlock()
	for _, r := range runs {
		r.leave()
		defer context.AfterFunc(ctx, r.cut)()
	}
	for _, r := range runs {
		<-r.done
	}
}

func (s *session) forget(selected func(*partition) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, p := range s.partitions {
		if selected(p) {
			s.noteLeftover(partitionID{at, s.topicIDs[at.topic]}, p.position.Offset, p.end)
			delete(s.partitions, at)
			s.memory.partitions.Add(-1)
		}
	}
}
