package host

import (
	"context"
	"crypto/tls"
	"net/http"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

// withCluster adds to a [channel.Intake] the functions that depend on the cluster. The channel's Kafka
// consumer uses them to store its read positions in the Raft log and to notice a lost quorum.
func (h *Host) withCluster(in channel.Intake, ch *channel.Channel) channel.Intake {
	node := h.config.Node
	in.Mark, in.ClusterID = ch.Read, node.ClusterID
	in.Quorum = func(ctx context.Context) error {
		_, err := node.Read(ctx, fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument, Name: in.Channel})
		return err
	}
	in.Unconsumed = func(ctx context.Context) (int64, error) { return h.unconsumed(ctx, in.Channel) }
	in.HTTPWith = func(config *tls.Config) *http.Client {
		client := stepClient(&h.config)
		client.Transport.(*stepTransport).TLSClientConfig = config
		return client
	}
	return in
}
