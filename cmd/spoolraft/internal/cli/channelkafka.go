package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

// shownJumps is how many of a channel's latest jumps its status table lists.
const shownJumps = 20

// kafkaRows returns the status rows for a Kafka channel. It omits rows for problems that have
// not occurred.
func kafkaRows(k *client.ChannelKafka) (rows [][]string) {
	if k.TopicLag != nil {
		rows = append(rows, []string{"Lag of all nodes", count(*k.TopicLag)})
	}
	if k.ExactlyOnce != nil {
		delivery := "exactly-once"
		if !*k.ExactlyOnce {
			delivery = "at-least-once, because " + k.AtLeastOnceReason
		}
		rows = append(rows, []string{"Delivery", delivery}, []string{"Partitions waiting", count(int64(k.WaitingPartitions))})
	}
	for _, row := range []struct {
		name  string
		value int64
	}{
		{"Partitions unread", int64(k.UnreadPartitions)}, {"Brokers away", int64(k.BrokersAway)},
		{"Dead letters", k.DeadLettersTotal}, {"Dead letters refused", k.DeadLetterFailuresTotal},
		{"Records deleted unread", k.DeletedRecordsTotal},
	} {
		if row.value > 0 {
			rows = append(rows, []string{row.name, count(row.value)})
		}
	}
	if len(k.MissingTopics) > 0 {
		rows = append(rows, []string{"Topics missing", strings.Join(k.MissingTopics, ", ")})
	}
	if len(k.ForbiddenTopics) > 0 {
		rows = append(rows, []string{"Topics forbidden", strings.Join(k.ForbiddenTopics, ", ")})
	}
	if k.LastError != "" {
		rows = append(rows, []string{"Last error", k.LastErrorAt.Format(time.RFC3339) + " " + k.LastError})
	}
	return append(rows, jumpRows(k)...)
}

func jumpRows(k *client.ChannelKafka) (rows [][]string) {
	shown := k.Jumps[max(0, len(k.Jumps)-shownJumps):]
	if earlier := k.JumpsTotal - int64(len(shown)); earlier > 0 {
		rows = append(rows, []string{"Earlier jumps", count(earlier) + " (see --json and the node's log)"})
	}
	for _, j := range shown {
		name, offsets := "May repeat or skip", fmt.Sprint("at offset ", j.FirstOffset)
		if j.LastOffset != nil {
			name, offsets = "Records "+j.Effect, fmt.Sprintf("offsets %d to %d", j.FirstOffset, *j.LastOffset)
		}
		rows = append(rows, []string{name, fmt.Sprintf("%s %s partition %d, %s: %s", j.At.Format(time.RFC3339), j.Topic, j.Partition, offsets, j.Cause)})
	}
	return rows
}
