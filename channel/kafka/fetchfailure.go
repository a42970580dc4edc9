package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	// The pause after a failed fetch of a partition doubles from firstRefetchPause to refetchPause.
	firstRefetchPause = 5 * time.Millisecond
	refetchPause      = 500 * time.Millisecond
	// routineFailures is how many fetches in a row may fail in an ordinary election or restart of a broker.
	routineFailures = 25
)

// recoverFetch is the run of a partition whose fetch failed, or whose next batch was fetched but cannot be
// expanded. It reports false if the partition must be located again.
func (s *session) recoverFetch(r *run, failure error, fetched bool) bool {
	if errors.Is(failure, kerr.OffsetOutOfRange) {
		if again := r.outOfRange.Swap(true); again {
			sleep.For(r.working, refetchPause)
		}
		return false
	}
	failedAt, failures := time.Now(), r.failedFetches.Add(1)
	if fetched {
		s.warn(failure, "a Kafka partition is waiting because its next batch cannot be read", "topic", r.at.topic, "partition", r.at.partition)
		sleep.For(r.working, lastWait)
		return true
	}
	_, refused := errors.AsType[*kerr.Error](failure)
	if !refused {
		s.member.ForceMetadataRefresh() // The broker may have another address now.
	}
	if needsRepair := refused && !passing(failure); needsRepair || failures > routineFailures {
		s.warnRarely(failure, "Kafka topic cannot be read", "topic", r.at.topic)
	}
	pause := min(firstRefetchPause<<min(failures-1, routineFailures), refetchPause)
	if !sleep.For(r.working, pause) {
		return true
	}
	log, err := s.logSince(r, failedAt)
	if errors.Is(err, errRecreated) || missing(err) && errors.Is(failure, kerr.UnknownTopicID) {
		s.topicDeleted(err, r.at.topic)
	}
	if err != nil || log.leader < 0 {
		return true
	}
	sameLeader := log.leader == r.log.leader && log.leaderEpoch == r.log.leaderEpoch
	return sameLeader || s.follow(r, log)
}

// passing reports whether a broker's refusal can end without an operator, as in an election.
func passing(err error) bool { return kerr.IsRetriable(err) || errors.Is(err, kerr.FencedLeaderEpoch) }

// logSince returns the partition's log according to metadata that arrived after the given time.
func (s *session) logSince(r *run, since time.Time) (*partitionLog, error) {
	ctx, cancel := context.WithTimeout(r.working, outageWait)
	defer cancel()
	if !s.describing.take(ctx) {
		return nil, ctx.Err()
	}
	defer s.describing.give()
	return s.logOf(ctx, r.at, time.Since(since))
}

// follow moves a partition to a new leader whose log reaches the position. It reports false if that leader
// may have truncated the log, so that the partition must be located again.
func (s *session) follow(r *run, log *partitionLog) bool {
	if verifiable := r.position.Epoch >= 0 && r.position.Epoch < log.leaderEpoch; !verifiable {
		return false
	}
	end, err := log.endOfEpoch(r.working, r.position.Epoch)
	if err != nil {
		return passing(err) // The next fetch fails too, and leads to another attempt.
	}
	if truncated := end.Offset >= 0 && end.Offset < r.position.Offset; truncated {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.log, r.emptyUpTo, r.stalled = log, 0, notStalled // The records after the position may be others now.
	return true
}
