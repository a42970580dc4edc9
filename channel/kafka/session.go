package kafka

import (
	"context"
	"errors"
	"fmt"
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
	// fetchWait is how long a broker may hold a fetch. It is short, because a partition that is resumed is not
	// fetched until the current fetch returns.
	fetchWait = 100 * time.Millisecond
	// fetchBytes limits the size of one fetch. The client's default of 50 MB per broker would
	// be too much for a small node.
	fetchBytes = 8 << 20
	// metadataAge is how long it can take to notice new partitions.
	metadataAge = time.Minute
	// metadataPause is the shortest time between two requests for metadata.
	metadataPause = time.Second
	leaveTimeout  = 5 * time.Second
	// reportEvery is how often a fetch error that persists is logged.
	reportEvery = time.Minute
)

// session is one membership in the consumer group. It ends when the [ingress] stops or the node loses
// contact with the Raft quorum. It also ends when a topic is recreated, because the session's Kafka client
// would never read the new topic.
type session struct {
	*ingress
	cluster string // Kafka's cluster ID
	member  *kgo.Client
	kill    context.CancelFunc // cancels the client, including any request in progress

	active     context.Context
	end        context.CancelFunc
	background sync.WaitGroup
	committing turns

	mu         sync.Mutex
	partitions map[place]*partition // the partitions that are assigned to this node
	topicIDs   map[string]kadm.TopicID
	dropped    map[place]bool     // partitions whose fetch failed before [session.assigned] saw them; the Kafka client will never read them
	wake       context.CancelFunc // interrupts a poll
}

// place is a partition of a topic.
type place struct {
	topic     string
	partition int32
}

func (p place) String() string { return fmt.Sprintf("%s/%d", p.topic, p.partition) }

// named returns a partition in the form that the client's methods accept.
func named(p place) map[string][]int32 { return map[string][]int32{p.topic: {p.partition}} }

// groupOptions returns the options of a client that reads topics as a member of a group.
func (i *ingress) groupOptions(group string, topics []string) []kgo.Opt {
	return append(slices.Clone(i.options),
		kgo.ConsumeTopics(topics...),
		kgo.ConsumerGroup(group),
		kgo.SessionTimeout(sessionTimeout),
		kgo.FetchMaxWait(fetchWait),
		kgo.FetchMaxBytes(fetchBytes),
		kgo.KeepControlRecords(), // deliver transaction markers too, so that the group's committed offset can move past the end of a transaction
		kgo.BlockRebalanceOnPoll(),
		kgo.DisableAutoCommit(),
	)
}

// memberOptions returns the options of the client that joins the channel's group.
func (i *ingress) memberOptions() []kgo.Opt {
	return append(i.groupOptions(i.config.Group, i.config.Topics),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // [session.locate] chooses the offset instead
	)
}

func (i *ingress) join(m metadata) (*session, error) {
	s := &session{
		ingress: i, cluster: m.cluster, committing: newTurns(1),
		partitions: map[place]*partition{}, topicIDs: map[string]kadm.TopicID{}, dropped: map[place]bool{}, wake: func() {},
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

// poll fetches records until the session ends. For each partition with new records, it starts a background
// task (a [run]) that processes them.
func (s *session) poll() {
	reported, since, rules := map[string]bool{}, time.Now(), s.in.Rules()
	for s.active.Err() == nil {
		ctx, cancel := s.nextPoll()
		fetches := s.member.PollFetches(ctx)
		cancel()
		s.dispatch(fetches)
		if now := s.in.Rules(); now != rules { // the Raft log version has changed; a newer one can store each partition's leader epoch too, so store the positions again
			rules = now
			s.relocateAll()
		}
		s.seek()
		s.member.AllowRebalance()
		if time.Since(since) >= reportEvery {
			reported, since = map[string]bool{}, time.Now()
		}
		s.report(fetches, reported)
	}
}

// nextPoll returns the context for one poll. The context ends early if a partition must be moved to a new
// position.
func (s *session) nextPoll() (context.Context, context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var ctx context.Context
	ctx, s.wake = context.WithTimeout(s.active, commitEvery)
	for _, p := range s.partitions {
		if p.seeking {
			s.wake()
		}
	}
	return ctx, s.wake
}

// dispatch starts a background task (a [run]) for each partition that has new records, or whose records
// Kafka has deleted or lost.
func (s *session) dispatch(fetches kgo.Fetches) {
	batches := map[place][]*kgo.Record{}
	changed, ends := map[place]error{}, map[place]int64{}
	fetches.EachTopic(func(t kgo.FetchTopic) {
		t.EachPartition(func(p kgo.FetchPartition) {
			switch at := (place{t.Topic, p.Partition}); {
			case errors.Is(p.Err, kerr.UnknownTopicID):
				s.topicDeleted(p.Err, t.Topic)
			case logChanged(p.Err):
				changed[at] = p.Err
			case len(p.Records) == 0:
			case t.TopicID != noTopicID && !s.isTopic(t.Topic, t.TopicID):
				s.topicDeleted(errRecreated, t.Topic)
			default:
				batches[at], ends[at] = append(batches[at], p.Records...), p.LastStableOffset
			}
		})
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	fetches.EachPartition(s.noteFetch)
	for at, p := range s.partitions {
		switch records, err := batches[at], changed[at]; {
		case err == nil && records == nil:
		case err != nil || p.run != nil || p.seeking:
			p.outOfRange.Store(errors.Is(err, kerr.OffsetOutOfRange))
			s.relocate(p)
		case records[0].LeaderEpoch < p.position.Epoch && records[0].Offset != p.rechecked:
			// The record's leader epoch is below that of the read position, so Kafka was rolled back, for example to a
			// disk snapshot.
			p.rechecked = records[0].Offset
			s.relocate(p)
		default:
			p.outOfRange.Store(false)
			p.end = ends[at]
			s.begin(p, records)
		}
	}
}

// noteFetch records what a fetch says about a partition's state. The caller holds the session's mutex.
func (s *session) noteFetch(f kgo.FetchTopicPartition) {
	at := place{f.Topic, f.Partition}
	switch p := s.partitions[at]; {
	case p == nil && f.Err != nil:
		s.dropped[at] = true
	case p != nil:
		p.fetchFailed = f.Err != nil && !logChanged(f.Err)
	}
}

// logChanged reports whether a fetch found that records were deleted or lost.
func logChanged(err error) bool {
	_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
	return truncated || errors.Is(err, kerr.OffsetOutOfRange)
}

func (s *session) relocateAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.partitions {
		s.relocate(p)
	}
}

// report logs each fetch error that is not in the given set yet, and adds the error to that set.
func (s *session) report(fetches kgo.Fetches, reported map[string]bool) {
	for _, e := range fetches.Errors() {
		text := e.Topic + " " + e.Err.Error()
		switch {
		case reported[text], pollEnded(e.Err):
		case logChanged(e.Err), errors.Is(e.Err, kerr.UnknownTopicID): // [session.dispatch] handles these errors
		case e.Topic == "":
			s.warn(e.Err, "this node is not in its Kafka consumer group; retrying", "group", s.config.Group)
		default:
			s.warn(e.Err, "Kafka topic cannot be read", "topic", e.Topic)
		}
		reported[text] = true
	}
}

// pollEnded reports whether a fetch error only means that the poll's context has ended.
func pollEnded(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// seek moves the Kafka client to the positions that [session.locate] has chosen, and resumes fetching
// those partitions. The client allows seeking only between a poll and the next rebalance.
func (s *session) seek() {
	offsets, located := map[string]map[int32]position{}, map[string][]int32{}
	s.mu.Lock()
	for at, p := range s.partitions {
		if p.seeking {
			if offsets[at.topic] == nil {
				offsets[at.topic] = map[int32]position{}
			}
			offsets[at.topic][at.partition], p.seeking = p.position, false
			located[at.topic] = append(located[at.topic], at.partition)
		}
	}
	s.mu.Unlock()
	if len(located) > 0 {
		s.member.SetOffsets(offsets)
		s.member.ResumeFetchPartitions(located)
	}
}

// assigned pauses each new partition until [session.locate] has chosen its position. The client would
// otherwise start at the group's committed offset. That offset can be wrong, for example if Kafka has
// since truncated the partition.
func (s *session) assigned(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, numbers := range offsets {
		for n := range numbers {
			numbers[n] = kgo.NewOffset().At(0) // a placeholder that needs no offset lookup; the real position is chosen before the first fetch
			if at := (place{topic, n}); s.partitions[at] == nil {
				s.partitions[at] = &partition{at: at, position: nowhere, committed: nowhere, rechecked: -1}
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
	if err := s.commit(ctx, (*partition).moved); err != nil && !errors.Is(err, kerr.UnknownTopicID) { // [session.topicDeleted] logs a deleted topic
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
		if p.run != nil && selected(p) {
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
		}
	}
}
