package kafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// maxJumps is how many jumps the status keeps. The log has them all.
const maxJumps = 256

// These are the causes of jumps.
const (
	causeReset        = "the group was reset, or another program committed to it"
	causeOtherChannel = "another channel with the same group read them"
	causeIgnored      = "the group's offset does not belong to this spoolraft cluster's data, as after a restore"
	causeUnverified   = "an earlier release committed beyond the stored position"
	causeMirrored     = "the group's offset was mirrored from another Kafka cluster, and can lie before records that were read there"
	causeNewSource    = "the topic was recreated, or the channel has another group or Kafka cluster than before"
	causeNewest       = `the channel has "start": "newest"`
	causeInterrupted  = "the previous reader stopped without a final commit, so steps may run again for its last records"
	causeDeleted      = "Kafka deleted them before they were read"
	causeTruncated    = "Kafka lost the end of the partition, and reuses its offsets for new records"
	causeRestarted    = "Kafka's log ends before the position, so the partition is read from its beginning"
	causeStranger     = "a group member that is not this channel holds the partition, and takes its records"
)

// jump is a departure from reading each record of a partition once. The zero value is none.
type jump struct {
	effect    string // see [channel.KafkaJump.Effect]
	from, end int64  // the offsets are [from, end); end is 0 if it is unknown
	cause     string
}

func repeated(from, end int64, cause string) jump {
	return span(channel.JumpRepeated, from, end, cause)
}
func skipped(from, end int64, cause string) jump { return span(channel.JumpSkipped, from, end, cause) }
func uncertain(from int64, cause string) jump    { return jump{channel.JumpUncertain, from, 0, cause} }

func span(effect string, from, end int64, cause string) jump {
	if from >= end {
		return jump{}
	}
	return jump{effect, from, end, cause}
}

// isGroupSkip reports whether the channel misses records because something else moved its group's offset.
func (j jump) isGroupSkip() bool {
	committedByOthers := j.cause == causeReset || j.cause == causeOtherChannel
	return committedByOthers && j.effect == channel.JumpSkipped
}

var jumpMessages = map[string]string{
	channel.JumpRepeated:  "a channel reads Kafka records again",
	channel.JumpSkipped:   "a channel skips Kafka records",
	channel.JumpUncertain: "a channel may repeat or skip Kafka records",
}

// noteJump adds a jump to the status and the log, unless the status has it already.
func (i *ingress) noteJump(at place, j jump) {
	if j == (jump{}) {
		return
	}
	entry := channel.KafkaJump{Topic: at.topic, Partition: at.partition, Effect: j.effect, FirstOffset: j.from, LastOffset: j.end - 1, Cause: j.cause}
	same := func(other channel.KafkaJump) bool {
		other.At = time.Time{}
		return other == entry
	}
	i.count(func(s *channel.KafkaStatus) {
		if slices.ContainsFunc(s.LatestJumps, same) {
			return
		}
		entry.At = time.Now()
		s.LatestJumps = append(s.LatestJumps[max(0, len(s.LatestJumps)+1-maxJumps):], entry)
		s.Jumps++
		if j.isGroupSkip() {
			s.GroupSkips++
		}
	})
	if entry.At.IsZero() {
		return
	}
	args := []any{"topic", at.topic, "partition", at.partition, "first_offset", j.from}
	if j.end > 0 {
		args = append(args, "last_offset", entry.LastOffset)
	}
	i.in.Logger.Warn(jumpMessages[j.effect], append(args, "cause", j.cause)...)
}

// placement is what a node knows when it has chosen where a partition continues.
type placement struct {
	commit      commit
	ignored     bool  // see [commit.ignoredFor]
	marked      int64 // the offset in the Raft log; negative if there is none
	to          int64 // where reading continues
	start       int64 // of the partition's log
	newSource   bool  // the channel last read this partition number with another group, topic ID or Kafka cluster
	interrupted bool  // another session left an open commit, and records follow it
	unverified  bool  // see [commit.unverifiedFor]
}

// jump returns how the placement departs from the channel's progress. Records that Kafka deleted or lost
// are reported where they are found.
func (p placement) jump() jump {
	c, hasMark := p.commit, p.marked >= 0
	switch {
	case p.ignored && c.Offset > p.to:
		return repeated(p.to, c.Offset, causeIgnored)
	case c.mirrored && c.Offset > p.marked:
		return uncertain(p.to, causeMirrored)
	case p.newSource, c.earlierTopic && !hasMark:
		return uncertain(p.to, causeNewSource)
	case c.by == outsider && p.to < p.marked:
		return repeated(p.to, p.marked, causeReset)
	case c.by == outsider && hasMark:
		return skipped(p.marked, min(c.Offset, p.to), causeReset)
	case c.by == outsider:
		return uncertain(p.to, causeReset)
	case c.otherChannel:
		return skipped(max(p.marked, p.start), p.to, causeOtherChannel)
	case p.unverified:
		return uncertain(p.marked, causeUnverified)
	case !hasMark && (c.by == noAuthor || p.ignored):
		return skipped(p.start, p.to, causeNewest)
	case p.interrupted:
		return uncertain(p.to, causeInterrupted)
	}
	return jump{}
}

// notePlacement reports the jump, if any, that a partition makes by continuing at a position. Call it before
// the mark moves there, which removes the evidence.
func (s *session) notePlacement(ctx context.Context, p *partition, log *partitionLog, c commit, to position) error {
	placed := placement{
		commit: c, ignored: c.ignoredFor(p.mark), unverified: c.unverifiedFor(p.mark), marked: p.mark.position().Offset, to: to.Offset,
	}
	var err error
	if placed.start, err = log.offset(ctx, logStart); err != nil {
		return err
	}
	if takenOver := p.position == nowhere; takenOver && c.tag.open {
		end, err := log.offset(ctx, logEnd)
		if err != nil {
			return err
		}
		placed.interrupted = to.Offset < end
	}
	last, err := s.take(ctx, fmt.Sprintf("last source of %q %d", p.at.topic, p.at.partition))
	if err != nil {
		return err
	}
	sum := fsm.FingerprintOf(sourceOf(s.cluster, s.config.Group, log.topicID, p.at.partition))
	source := int64(binary.BigEndian.Uint64(sum[:])>>1 | 1)
	placed.newSource = last != nil && last.Next() != 0 && last.Next() != source
	if s.noteJump(p.at, placed.jump()); last == nil {
		return nil
	}
	return set(ctx, last, source)
}
