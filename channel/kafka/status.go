package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/channel"
)

// status is what a channel's Kafka consumer ([ingress]) reports about itself.
type status struct {
	mu        sync.Mutex
	stats     channel.KafkaStatus
	leftovers map[partitionID]leftover
}

// Status implements [channel.Ingress].
func (i *ingress) Status() channel.KafkaStatus {
	waiting, atLeastOnce := i.waitingPartitions(), i.whyAtLeastOnce()
	i.status.mu.Lock()
	defer i.status.mu.Unlock()
	s := i.status.stats
	s.MissingTopics, s.ForbiddenTopics, s.WaitingPartitions = slices.Clone(s.MissingTopics), slices.Clone(s.ForbiddenTopics), waiting
	s.LatestJumps, s.PassedRecords = slices.Clone(s.LatestJumps), i.passed.Load()
	if atLeastOnce != nil {
		s.AtLeastOnce = atLeastOnce.Error()
	}
	return s
}

func (i *ingress) waitingPartitions() (n int) {
	s := i.session.Load()
	if s == nil {
		return 0
	}
	paused := s.memory.exhausted(s.unread, s.queues.unconsumed.Load)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.partitions {
		unfetchable := p.failedFetches.Load() > 0 || paused
		awaitsFetch := unfetchable && p.position.Offset < p.end
		if p.waiting.Load() || p.unlocated.Load() || awaitsFetch {
			n++
		}
	}
	return n
}

func (i *ingress) count(change func(s *channel.KafkaStatus)) {
	i.status.mu.Lock()
	defer i.status.mu.Unlock()
	change(&i.status.stats)
}

// warn logs a problem and records it as the last error. The args are pairs of a name and a
// value.
func (i *ingress) warn(err error, what string, args ...any) {
	i.in.Logger.Warn(what, append(args, "error", err)...)
	var details []string
	for pair := range slices.Chunk(args, 2) {
		if pair[1] != "" {
			details = append(details, fmt.Sprintf("%v %v", pair...))
		}
	}
	if len(details) > 0 {
		what += " (" + strings.Join(details, ", ") + ")"
	}
	i.count(func(s *channel.KafkaStatus) { s.LastError, s.LastErrorAt = what+": "+err.Error(), time.Now() })
}

// watch periodically asks the brokers for the state of the topics and updates the ingress's status, until
// the ingress stops. It also calls [ingress.saveReplayed] in each round until that call succeeds.
func (i *ingress) watch() {
	ticker := time.NewTicker(checkEvery)
	defer ticker.Stop()
	for saved := false; ; {
		i.check()
		if !saved {
			ctx, cancel := context.WithTimeout(i.working, checkEvery)
			saved = i.saveReplayed(ctx)
			cancel()
		}
		select {
		case <-ticker.C:
		case <-i.working.Done():
			return
		}
	}
}
