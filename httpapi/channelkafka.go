package httpapi

import (
	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// kafkaJSON is the status of a channel's Kafka topics. The totals count events on this node
// since it loaded the channel. The other values come from the Kafka brokers.
type kafkaJSON struct {
	TopicLag                *int64   `json:"topicLag,omitempty"`
	UnreadPartitions        int      `json:"unreadPartitions"`
	MissingTopics           []string `json:"missingTopics,omitempty"`
	ForbiddenTopics         []string `json:"forbiddenTopics,omitempty"`
	BrokersAway             int      `json:"brokersAway"`
	DeadLettersTotal        uint64   `json:"deadLettersTotal"`
	DeadLetterFailuresTotal uint64   `json:"deadLetterFailuresTotal"`
	RebalancesTotal         uint64   `json:"rebalancesTotal"`
	DeletedRecordsTotal     uint64   `json:"deletedRecordsTotal"`
	LastError               string   `json:"lastError,omitempty"`
	LastErrorAt             string   `json:"lastErrorAt,omitempty"`

	ExactlyOnce       bool       `json:"exactlyOnce"`
	AtLeastOnceReason string     `json:"atLeastOnceReason,omitempty"`
	WaitingPartitions int        `json:"waitingPartitions"`
	JumpsTotal        uint64     `json:"jumpsTotal"`
	Jumps             []jumpJSON `json:"jumps,omitempty"`
}

type jumpJSON struct {
	At          string `json:"at"`
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Effect      string `json:"effect"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  *int64 `json:"lastOffset,omitempty"`
	Cause       string `json:"cause"`
}

func jumpOf(j channel.KafkaJump) jumpJSON {
	out := jumpJSON{At: format.Time(j.At.UnixMilli()), Topic: j.Topic, Partition: j.Partition, Effect: j.Effect, FirstOffset: j.FirstOffset, Cause: j.Cause}
	if j.LastOffset >= 0 {
		out.LastOffset = &j.LastOffset
	}
	return out
}

func kafkaOf(s *channel.KafkaStatus) *kafkaJSON {
	out := &kafkaJSON{
		TopicLag: knownLag(s.TopicLag), UnreadPartitions: s.UnreadPartitions, MissingTopics: s.MissingTopics, BrokersAway: s.BrokersAway,
		DeadLettersTotal: s.DeadLetters, DeadLetterFailuresTotal: s.DeadLetterFailures, RebalancesTotal: s.Rebalances,
		DeletedRecordsTotal: s.DeletedRecords, ForbiddenTopics: s.ForbiddenTopics, LastError: s.LastError,
		ExactlyOnce: s.AtLeastOnce == "", AtLeastOnceReason: s.AtLeastOnce, WaitingPartitions: s.WaitingPartitions, JumpsTotal: s.Jumps,
	}
	for _, j := range s.LatestJumps {
		out.Jumps = append(out.Jumps, jumpOf(j))
	}
	if s.LastError != "" {
		out.LastErrorAt = format.Time(s.LastErrorAt.UnixMilli())
	}
	return out
}

// knownLag returns a pointer to a Kafka consumer lag, or nil if the lag is unknown. A negative argument
// stands for an unknown lag.
func knownLag(lag int64) *int64 {
	if lag < 0 {
		return nil
	}
	return &lag
}
