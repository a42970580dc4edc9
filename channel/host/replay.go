package host

import (
	"context"
	"errors"

	"github.com/spoolraft/spoolraft/channel"
)

// ErrNoTopic means that a channel has no dead letters to replay, because it reads no Kafka
// topic.
var ErrNoTopic = errors.New("the channel reads no Kafka topic")

// Replay delivers a channel's dead letters to it again. The error is a [*channel.Refusal] or
// [ErrNoTopic].
func (h *Host) Replay(ctx context.Context, name string) (channel.Replayed, error) {
	switch x := h.table.Load().channels[name]; {
	case x == nil:
		return channel.Replayed{}, channel.NotFound()
	case x.channel == nil:
		return channel.Replayed{}, quarantined()
	case x.ingress == nil:
		return channel.Replayed{}, ErrNoTopic
	default:
		return x.ingress.Replay(ctx), nil
	}
}
