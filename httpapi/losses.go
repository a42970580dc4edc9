package httpapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
	"github.com/spoolraft/spoolraft/internal/loss"
)

// lossesJSON says what the change in a request's body would lose, and what a deletion would.
type lossesJSON struct {
	Update []string `json:"update"`
	Delete []string `json:"delete"`
}

func (c *request) respondLosses(losses lossesJSON, p *problem) *problem {
	if p == nil {
		c.respondJSON(http.StatusOK, lossesJSON{append([]string{}, losses.Update...), append([]string{}, losses.Delete...)})
	}
	return p
}

// preferNoLoss is the value of the Prefer header with which a client asks to have a change refused if it would lose something.
const preferNoLoss = "no-loss"

// refuseLosses rejects a change that has losses, if the client prefers that.
func (c *request) refuseLosses(find func() (lossesJSON, *problem)) *problem {
	if !c.prefers(preferNoLoss) {
		return nil
	}
	losses, p := find()
	if p != nil || len(losses.Update) == 0 {
		return p
	}
	return problemWouldLose(strings.Join(losses.Update, ", and "), "force")
}

// refuseOmissions rejects a replacement that would reset a field because its body omits it, if the client prefers that.
// The map says for each field whether omitting it would change what is stored.
func (c *request) refuseOmissions(isLost map[string]bool) *problem {
	if !c.prefers(preferNoLoss) {
		return nil
	}
	var given map[string]json.RawMessage
	_ = json.Unmarshal([]byte(c.payload), &given) // The body is valid, or empty.
	var omitted []string
	for _, field := range slices.Sorted(maps.Keys(isLost)) {
		if isLost[field] && given[field] == nil {
			omitted = append(omitted, field)
		}
	}
	if len(omitted) == 0 {
		return nil
	}
	return problemWouldLose("removes what the request omits: "+strings.Join(omitted, ", "), "replace")
}

// problemWouldLose names the option with which all our clients accept the losses.
func problemWouldLose(lost, option string) *problem {
	return &problem{status: 409, kind: "would_lose", details: map[string]any{"loss": lost},
		message: "The change " + lost + ". Nothing was changed. To accept that, use your client's option " + option + "."}
}

func queueLosses(c *request) *problem {
	patch, p := c.readSettings()
	if p != nil {
		return p
	}
	return c.respondLosses(c.lossesOfQueue(patch))
}

func (c *request) lossesOfQueue(patch fsm.Patch) (lossesJSON, *problem) {
	q, p := c.findQueue()
	if p != nil {
		return lossesJSON{}, p
	}
	result, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return lossesJSON{}, p
	}
	quota, messages := result.Spools[0].Quotas.MaxRetentionSeconds, int64(q.Stats.Total)
	have, want := LossSettings(q.Settings, quota), LossSettings(patch.AppliedTo(q.Settings), quota)
	return lossesJSON{loss.OfQueueUpdate(have, want, messages), loss.OfQueueDeletion(have, messages)}, nil
}

// lossesOfJob returns the losses of a move to queues that coalesce. A redrive can reach every queue that has the
// request's queue as its dead-letter queue, itself or in a subscription.
func (c *request) lossesOfJob(job *fsm.JobOrder) (lossesJSON, *problem) {
	var targets []string
	switch {
	case job.To != "":
		result, p := c.read(fsm.Query{Kind: fsm.QueryQueues, Names: []string{job.To}, Limit: 1})
		if p != nil {
			return lossesJSON{}, p
		}
		if len(result.Queues) > 0 && result.Queues[0].Settings.Coalesce != 0 {
			targets = append(targets, job.To)
		}
	case job.ToOrigin:
		if p := c.catchUp(); p != nil {
			return lossesJSON{}, p
		}
		for q := range c.localQueues(nil) {
			if q.Settings.DeadLetterQueue == c.queue && q.Settings.Coalesce != 0 {
				targets = append(targets, q.Name)
			}
		}
		for _, s := range c.localSubscriptions(c.queue) {
			if s.DeadLetterQueue == c.queue && c.coalesces(s.Queue) {
				targets = append(targets, s.Queue)
			}
		}
	}
	return lossesJSON{Update: loss.OfMove(targets)}, nil
}

// lossesOfSends returns the losses of messages with groups that can reach queues that coalesce.
func (c *request) lossesOfSends(items []batch.Send) (lossesJSON, *problem) {
	if !slices.ContainsFunc(items, func(s batch.Send) bool { return s.Envelope.Group() != "" }) {
		return lossesJSON{}, nil
	}
	if p := c.catchUp(); p != nil {
		return lossesJSON{}, p
	}
	targets := []string{c.queue}
	if c.topic != "" {
		for _, s := range subscriptionsIn(c.readLocal(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic})) {
			targets = append(targets, s.Queue)
		}
	}
	return lossesJSON{Update: loss.OfMove(slices.DeleteFunc(targets, func(queue string) bool { return !c.coalesces(queue) }))}, nil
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
	return c.respondLosses(c.lossesOfTopic(patch))
}

func (c *request) lossesOfTopic(patch fsm.TopicPatch) (lossesJSON, *problem) {
	result, p := c.read(fsm.Query{Kind: fsm.QueryTopic, Topic: c.topic})
	if p != nil {
		return lossesJSON{}, p
	}
	have := result.Topics[0].Settings.DedupWindowSeconds
	want := *cmp.Or(patch.DedupWindowSeconds, &have)
	return lossesJSON{loss.OfWindow(int(have), int(want)), loss.OfWindow(int(have), 0)}, nil
}

func spoolLosses(c *request) *problem {
	var change fsm.Command
	if p := readQuotas(c.payload, &change); p != nil {
		return p
	}
	return c.respondLosses(c.lossesOfSpool(&change))
}

func (c *request) lossesOfSpool(change *fsm.Command) (lossesJSON, *problem) {
	result, p := c.read(fsm.Query{Kind: fsm.QuerySpool})
	if p != nil {
		return lossesJSON{}, p
	}
	spool := &result.Spools[0]
	contents := loss.Contents{Queues: int64(spool.Queues), Messages: int64(spool.Messages), Keys: int64(spool.DedupKeys), Schedules: int64(spool.Schedules)}
	have, want := spool.Quotas.MaxRetentionSeconds, spool.Quotas.MaxRetentionSeconds
	if change.QuotaFields&fsm.FieldMaxRetention != 0 {
		want = change.Quotas.MaxRetentionSeconds
	}
	return lossesJSON{loss.OfSpoolUpdate(int(have), int(want), contents), loss.OfSpoolDeletion(contents)}, nil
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
	return c.respondLosses(lossesJSON{loss.OfChannelUpdate(have, keysOf(changed)), loss.OfChannelUpdate(have, loss.Channel{})}, nil)
}

func keysOf(document string) loss.Channel {
	config, err := channel.Parse([]byte(document))
	if err != nil || config.Deduplication == nil { // A channel that cannot be read does not run.
		return loss.Channel{}
	}
	d := config.Deduplication
	return loss.Channel{Window: int(d.Window / time.Second), KeySource: cmp.Or(d.Header, string(d.Member), "the provider's id of the event")}
}
