package kafka

import (
	"context"
	"fmt"
)

// keepInHistory moves a position back if Kafka has lost records before it, because new records
// reuse the lost offsets.
func (i *ingress) keepInHistory(ctx context.Context, log *partitionLog, at position) (position, error) {
	if at.Offset <= 0 || at.Epoch < 0 || log.leaderEpoch < 0 {
		return at, nil
	}
	if at.Epoch > log.leaderEpoch { // a broker has stale metadata, or Kafka was rolled back
		return at, fmt.Errorf("the position is from leader epoch %d, but Kafka reports only epoch %d; if this persists, reset the consumer group", at.Epoch, log.leaderEpoch)
	}
	end, err := log.endOfEpoch(ctx, at.Epoch)
	if err != nil || end.Offset < 0 || end.Offset >= at.Offset {
		return at, err
	}
	if at.Epoch == log.leaderEpoch { // the broker gave only the current end, and the log may have grown since the loss
		return i.restart(log, at), nil
	}
	i.warn(fmt.Errorf("%v was truncated from offset %d or later to %d", log.at, at.Offset, end.Offset),
		"Kafka lost records that the channel had already passed; continuing where the log was truncated", "topic", log.at.topic, "partition", log.at.partition)
	return end, nil
}

// restart warns that Kafka lost records from an unknown offset, and returns [nowhere]. Only
// reading from the beginning of the partition is then certain to skip nothing.
func (i *ingress) restart(log *partitionLog, at position) position {
	i.warn(fmt.Errorf("%v ends before offset %d", log.at, at.Offset),
		"Kafka lost records and cannot say from which offset; reading the partition again from its beginning", "topic", log.at.topic, "partition", log.at.partition)
	return nowhere
}

// anchor moves a position that lies outside the log to the log's first record, and gives the
// position an epoch if it has none. Every located position is anchored before it is stored or
// used.
func (i *ingress) anchor(ctx context.Context, log *partitionLog, at position, checkEnd bool) (position, error) {
	if checkEnd {
		end, err := log.offset(ctx, logEnd)
		if err != nil {
			return at, err
		}
		if at.Offset > end {
			at = i.restart(log, at)
		}
	}
	start, err := log.offset(ctx, logStart)
	if err != nil {
		return at, err
	}
	if at.Offset < start {
		at = position{Offset: start, Epoch: noEpoch}
	}
	if at.Epoch < 0 {
		at.Epoch, err = log.epochOf(ctx, max(at.Offset-1, start))
	}
	return at, err
}
