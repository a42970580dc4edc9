package httpapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/fsm"
)

// replayTime limits how long one request replays dead letters. Clients repeat the request to
// replay the rest.
const replayTime = 30 * time.Second

type replayJSON struct {
	Processed int    `json:"processed"`
	Repeats   int    `json:"repeats"`
	Failed    int    `json:"failed"`
	Remaining *int64 `json:"remaining,omitempty"`
	Stopped   string `json:"stopped,omitempty"`
}

func replayChannel(c *request) *problem {
	// This read checks the API key at the leader. The records do not run under the key, because one that was
	// refused for it would count as failed.
	if _, p := c.read(fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.ChannelDocument, Limit: 1}); p != nil {
		return p
	}
	ctx, cancel := context.WithTimeout(context.Background(), replayTime)
	defer cancel()
	control := http.NewResponseController(c.w)
	// Clear the write deadline, because the replay can outlast replayTime: the last dead-lettered record that
	// it starts may take as long as the channel's timeout to process.
	_ = control.SetWriteDeadline(time.Time{})
	r, err := c.s.channels.Replay(ctx, c.document)
	_ = control.SetWriteDeadline(time.Now().Add(bodyTimeout))
	if errors.Is(err, host.ErrNoTopic) {
		return badRequest("The channel does not read a Kafka topic, so it has no dead letters to replay")
	}
	if err != nil {
		return problemOfDelivery(err)
	}
	out := replayJSON{Processed: r.Processed, Repeats: r.Repeats, Failed: r.Failed, Remaining: knownLag(r.Remaining)}
	if r.Stopped != nil {
		out.Stopped = r.Stopped.Error()
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}
