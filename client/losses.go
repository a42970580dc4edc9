package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// Losses says what a change or a deletion would delete or forget. Each item is a phrase such as "forgets the
// deduplication keys of the last 1h". The methods that return it change nothing and need the admin scope.
type Losses struct {
	Update []string `json:"update"` // of the given change
	Delete []string `json:"delete"`
}

// losingOnlyIf has the cluster refuse a change with [WouldLose] if it has losses, unless the caller accepts them.
func (k call) losingOnlyIf(accepted bool) call {
	if !accepted {
		k.prefer("no-loss")
	}
	return k
}

func lossesAt(path string) call { return call{method: http.MethodPost, path: path + "/losses"} }

// fetchLosses rejects a response without both lists, which would otherwise say that nothing is lost.
func (c *Client) fetchLosses(ctx context.Context, k call) (losses Losses, err error) {
	k.read = func(a *response) bool {
		losses = Losses{}
		return json.Unmarshal(a.body, &losses) == nil && losses.Update != nil && losses.Delete != nil
	}
	_, err = c.do(ctx, k)
	return losses, err
}

// QueueLosses previews [Client.UpdateQueue] and [Client.DeleteQueue].
func (c *Client) QueueLosses(ctx context.Context, queue string, change Settings) (Losses, error) {
	return c.fetchLosses(ctx, lossesAt(c.queuePath(queue)).withJSON(change.body()))
}

// TopicLosses previews [Client.UpdateTopic] and [Client.DeleteTopic].
func (c *Client) TopicLosses(ctx context.Context, topic string, change TopicSettings) (Losses, error) {
	return c.fetchLosses(ctx, lossesAt(c.topicPath(topic)).withJSON(change))
}

// SpoolLosses previews [Client.UpdateSpool] and [Client.DeleteSuspendedSpool].
func (c *Client) SpoolLosses(ctx context.Context, spool string, change SpoolSettings) (Losses, error) {
	return c.fetchLosses(ctx, lossesAt(spoolPath(spool)).withJSON(change))
}

// ChannelLosses previews [Client.PutChannel] for an existing channel, and [Client.DeleteChannel]. The config may be nil.
func (c *Client) ChannelLosses(ctx context.Context, name string, config json.RawMessage) (Losses, error) {
	preview := lossesAt(channels + "/" + url.PathEscape(name))
	preview.body = config
	return c.fetchLosses(ctx, preview)
}
