package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/spoolraft/spoolraft/channel"
)

// checkEvery is the interval between checks of the brokers.
const checkEvery = 10 * time.Second

// lastCheck holds what one check of the Kafka topics and their lag ([ingress.check]) must remember for the
// next check.
type lastCheck struct {
	mu                  sync.Mutex         // held during a check
	brokers, partitions int                // the counts in Kafka's last response
	unavailable         []string           // the topics that were missing or forbidden in Kafka's last response
	failed, reported    bool               // whether the last check failed, and whether that has been logged
	foreign             map[place]string   // see [lag.foreign]
	strangers           map[place]stranger // see [lag.strangers]
	atLeastOnce         error              // the last result of [ingress.whyAtLeastOnce]
	done                bool               // whether there has been a check; the first one runs before the node has joined the group
}

// lag is the result of measuring the uncommitted records of the channel's partitions.
type lag struct {
	own, all int64 // the lag of this node's partitions and of all partitions; -1 if unknown
	unread   int   // partitions that have no reader or could not be measured

	foreign   map[place]string   // the readers of the partitions whose last commit is another cluster's
	strangers map[place]stranger // the partitions that seem to be read by anything but this channel
}

// stranger is a member of the group that holds a partition, and has committed an offset for it.
type stranger struct {
	member   string
	offset   int64 // the commit when the member was first seen
	reported bool
}

// check asks the brokers for the state of the topics and updates the consumer's status. If the brokers do
// not report a partition's offsets, the lag becomes unknown. That partition then counts in
// [channel.KafkaStatus.UnreadPartitions], like one that no group member reads.
func (i *ingress) check() {
	last := &i.lastCheck
	last.mu.Lock()
	defer last.mu.Unlock()
	ctx, cancel := context.WithTimeout(i.working, checkEvery)
	defer cancel()
	var l lag
	m, err := i.describe(ctx, i.config.Topics...)
	if err == nil {
		i.noteTopics(m)
		i.noteGuarantee(m)
		i.countLeftovers(m)
		l, err = i.measure(ctx, m)
	} else {
		l = lag{own: -1, all: -1, unread: max(1, last.partitions)}
		i.count(func(s *channel.KafkaStatus) { s.BrokersAway = max(1, last.brokers) })
	}
	i.count(func(s *channel.KafkaStatus) { s.Lag, s.TopicLag, s.UnreadPartitions = l.own, l.all, l.unread })
	i.noteForeign(l.foreign)
	i.noteStrangers(l.strangers)
	switch {
	case err == nil:
		last.reported = false
	case last.reported, i.working.Err() != nil, kerr.IsRetriable(err) && !last.failed: // The first retriable failure is not logged, because a Kafka leader election routinely causes one.
	default:
		i.warn(err, "cannot measure the lag in Kafka, so records may be waiting", "group", i.config.Group)
		last.reported = true
	}
	last.failed, last.done = err != nil, true
}

var errForeign = errors.New("it takes records that this cluster never gets: stop it, or give its channel another group")

// noteForeign counts the partitions that another cluster reads. A reader commits as soon as it gets a partition,
// so a commit from before a restore does not outlast two checks with the same reader.
func (i *ingress) noteForeign(now map[place]string) {
	var taken, before int
	for at, reader := range now {
		if i.lastCheck.foreign[at] == reader {
			taken++
		}
	}
	i.lastCheck.foreign = now
	i.count(func(s *channel.KafkaStatus) { before, s.ForeignPartitions = s.ForeignPartitions, taken })
	if taken > 0 && before == 0 {
		i.warn(errForeign, "another spoolraft cluster is consuming this channel's Kafka partitions", "group", i.config.Group, "partitions", taken)
	}
}

// noteStrangers reports the partitions that the same stranger has held for two checks. See [ingress.noteForeign].
func (i *ingress) noteStrangers(now map[place]stranger) {
	for at, s := range now {
		before := i.lastCheck.strangers[at]
		if before.member != s.member {
			continue
		}
		if !before.reported {
			i.noteJump(at, uncertain(before.offset, causeStranger))
		}
		i.count(func(s *channel.KafkaStatus) { s.GroupSkips++ }) // Each check counts, so that the alert lasts.
		now[at] = stranger{member: s.member, reported: true}
	}
	i.lastCheck.strangers = now
}

// noteTopics records the unavailable brokers and topics in the status.
func (i *ingress) noteTopics(m metadata) {
	last := &i.lastCheck
	away := map[int32]bool{}
	last.partitions = 0
	m.topics.EachPartition(func(p kadm.PartitionDetail) {
		last.partitions++
		for _, id := range p.Replicas {
			if !slices.Contains(m.brokers, id) {
				away[id] = true
			}
		}
	})
	last.brokers = len(m.brokers) + len(away)
	absent, refused := m.where(missing), m.where(forbidden)
	i.count(func(s *channel.KafkaStatus) {
		s.BrokersAway, s.MissingTopics, s.ForbiddenTopics = len(away), absent, refused
	})
	unavailable := slices.Concat(absent, refused)
	for _, topic := range unavailable {
		if !slices.Contains(last.unavailable, topic) {
			i.warn(m.topics[topic].Err, "Kafka topic cannot be read yet", "topic", topic)
		}
	}
	if s := i.session.Load(); s != nil && !slices.Equal(unavailable, last.unavailable) {
		s.member.ForceMetadataRefresh()
	}
	last.unavailable = unavailable
}

// measure counts the records that the group has not committed. That includes those behind an open
// transaction, but not those of missing and forbidden topics.
func (i *ingress) measure(ctx context.Context, m metadata) (l lag, failure error) {
	starts, ends := m.list(ctx, i.admin.ListStartOffsets), m.list(ctx, i.admin.ListEndOffsets)
	commits, noCommits := i.fetchCommits(ctx, i.config.Group)
	readers, noReaders := i.readers(ctx)
	if err := cmp.Or(noCommits, noReaders); err != nil {
		return lag{own: -1, all: -1, unread: max(1, i.lastCheck.partitions)}, err
	}
	s, self := i.session.Load(), ""
	if s != nil {
		self, _ = s.member.GroupMetadata()
	}
	ownKnown := true
	l.foreign, l.strangers = map[place]string{}, map[place]stranger{}
	for _, topic := range m.topics {
		if topic.Err != nil && !missing(topic.Err) && !forbidden(topic.Err) {
			l.unread++
			failure = fmt.Errorf("%s: %w", topic.Topic, topic.Err)
		}
		for n := range topic.Partitions {
			at := place{topic.Topic, n}
			own := self != "" && readers[at] == self
			start, noStart := starts.of(at)
			end, noEnd := ends.of(at)
			if err := cmp.Or(noStart, noEnd); err != nil {
				l.unread++
				failure, ownKnown = err, ownKnown && !own
				continue
			}
			committed := i.commitOf(commits, m.cluster, at, topic.ID)
			readElsewhere := readers[at] != "" && !own
			if committed.by == otherCluster && readElsewhere {
				l.foreign[at] = readers[at]
			}
			// Kafka begins a member's ID with its client's ID.
			namedLikeOurs := strings.HasPrefix(readers[at], clientID(channel.Intake{Channel: i.in.Channel}))
			otherProgram := committed.by == outsider && !namedLikeOurs
			strange := committed.by == otherCluster || committed.otherChannel || otherProgram
			if strange && readElsewhere {
				l.strangers[at] = stranger{member: readers[at], offset: committed.Offset}
			}
			records := max(0, end.Offset-max(start.Offset, committed.Offset))
			l.all += records
			if own {
				l.own += records
			}
			unassigned := readers[at] == "" && i.lastCheck.done
			if unassigned || own && !s.noteEnd(partitionID{at, topic.ID}, end.Offset) {
				l.unread++
			}
		}
	}
	if failure != nil {
		l.all = -1
	}
	if !ownKnown {
		l.own = -1
	}
	return l, failure
}

// noteEnd records the end offset of a partition that the group has assigned to this node. If the Kafka
// client has dropped the partition after an error, that client will never read it again. In that case
// noteEnd reports false and ends the [session], so that the node rejoins the group with a new client.
func (s *session) noteEnd(id partitionID, end int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.partitions[id.place]; {
	case p == nil && s.dropped[id.place]:
		s.end()
		return false
	case p != nil && s.topicIDs[id.topic] == id.topicID:
		p.end = end
	}
	return true
}

// readers returns the ID of the group member to which each partition is assigned.
func (i *ingress) readers(ctx context.Context) (map[place]string, error) {
	group, err := i.describeGroup(ctx, i.config.Group)
	readers := map[place]string{}
	for _, m := range group.Members {
		assigned, ok := m.Assigned.AsConsumer()
		if !ok {
			continue
		}
		for _, t := range assigned.Topics {
			for _, p := range t.Partitions {
				readers[place{t.Topic, p}] = m.MemberID
			}
		}
	}
	return readers, err
}

// describeGroup returns a consumer group. A group that does not exist is returned as one
// without members.
func (i *ingress) describeGroup(ctx context.Context, name string) (kadm.DescribedGroup, error) {
	groups, err := i.admin.DescribeGroups(ctx, name)
	if group := groups[name]; !errors.Is(group.Err, kerr.GroupIDNotFound) {
		return group, cmp.Or(err, group.Err)
	}
	return kadm.DescribedGroup{}, nil
}
