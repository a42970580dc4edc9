package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/loss"
)

// lossesJSON says what the change in a request's body would lose, and what a deletion would.
type lossesJSON struct {
	Update []string `json:"update"`
	Delete []string `json:"delete"`
}

func (c *request) respondLosses(ofUpdate, ofDeletion []string) *problem {
	c.respondJSON(http.StatusOK, lossesJSON{append([]string{}, ofUpdate...), append([]string{}, ofDeletion...)})
	return nil
}

func queueLosses(c *request) *problem {
	patch, p := c.readSettings()
	if p != nil {
		return p
	}
	q, p := c.findQueue()
	if p != nil {
		return p
	}
	result, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return p
	}
	quota, messages := result.Spools[0].Quotas.MaxRetentionSeconds, int64(q.Stats.Total)
	have, want := LossSettings(q.Settings, quota), LossSettings(patch.AppliedTo(q.Settings), quota)
	return c.respondLosses(loss.OfQueueUpdate(have, want, messages), loss.OfQueueDeletion(have, messages))
}

// LossSettings returns what decides the losses of a queue in a spool with the given maximum retention.
func LossSettings(s fsm.Settings, maxRetentionSeconds uint32) loss.Queue {
	if loss.IsShorter(maxRetentionSeconds, s.RetentionSeconds) {
		s.RetentionSeconds = maxRetentionSeconds
	}
	return loss.Queue{
		Window: int(s.DedupWindowSeconds), Retention: int(s.RetentionSeconds), DeadLetterQueue: s.DeadLetterQueue, DeadLetterExpired: s.DeadLetterExpired,
		ResultRetention: int(s.ResultRetentionSeconds),
	}
}

func topicLosses(c *request) *problem {
	patch, err := ParseTopicSettings(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	result, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic})
	if p != nil {
		return p
	}
	have := result.Topics[0].Settings.DedupWindowSeconds
	want := *cmp.Or(patch.DedupWindowSeconds, &have)
	return c.respondLosses(loss.OfWindow(int(have), int(want)), loss.OfWindow(int(have), 0))
}

func spoolLosses(c *request) *problem {
	var change fsm.Command
	if p := readQuotas(c.payload, &change); p != nil {
		return p
	}
	result, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return p
	}
	spool := &result.Spools[0]
	contents := loss.Contents{Queues: int64(spool.Queues), Messages: int64(spool.Messages), Keys: int64(spool.DedupKeys), Schedules: int64(spool.Schedules)}
	have, want := spool.Quotas.MaxRetentionSeconds, spool.Quotas.MaxRetentionSeconds
	if change.QuotaFields&fsm.FieldMaxRetention != 0 {
		want = change.Quotas.MaxRetentionSeconds
	}
	return c.respondLosses(loss.OfSpoolUpdate(int(have), int(want), contents), loss.OfSpoolDeletion(contents))
}

func channelLosses(c *request) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryDocument, Document: fsm.ChannelDocument, Name: c.document})
	if p != nil {
		return p
	}
	stored := result.Documents[0].Document
	changed := stored
	if c.payload != "" {
		changed, p = c.checkDocument()
		if p != nil {
			return p
		}
	}
	have := keysOf(stored)
	return c.respondLosses(loss.OfChannelUpdate(have, keysOf(changed)), loss.OfChannelUpdate(have, loss.Channel{}))
}

func keysOf(document string) loss.Channel {
	config, err := channel.Parse([]byte(document))
	if err != nil || config.Deduplication == nil { // A channel that cannot be read does not run.
		return loss.Channel{}
	}
	d := config.Deduplication
	return loss.Channel{Window: int(d.Window / time.Second), KeySource: cmp.Or(d.Header, string(d.Member), "the provider's id of the event")}
}
