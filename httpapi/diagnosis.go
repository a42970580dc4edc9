package httpapi

import (
	"net/http"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/explain"
)

// preferCauses is the value of the Prefer header that adds the causes of its messages' waits to a queue.
const preferCauses = "causes"

// causeJSON is a reason why the messages of one queue wait.
type causeJSON struct {
	explain.Explanation
	Message *messageJSON `json:"message,omitempty"`
}

// troubleJSON is a trouble of a whole spool, or one that some of its queues share.
type troubleJSON struct {
	explain.Explanation
	QueueCount uint64              `json:"queueCount,omitempty"`
	Queues     []troubledQueueJSON `json:"queues,omitempty"`
}

type troubledQueueJSON struct {
	Name    string `json:"name"`
	Count   uint64 `json:"count,omitempty"`
	Seconds int64  `json:"seconds,omitempty"`
}

func listTroubles(c *request) *problem {
	result, p := c.read(fsm.Query{Kind: fsm.QueryDiagnosis, Names: c.query.queues})
	if p != nil {
		return p
	}
	out := page[troubleJSON]{Items: []troubleJSON{}}
	for _, e := range c.explainSpool(&result) {
		out.Items = append(out.Items, troubleJSON{Explanation: e})
	}
	harms := slices.DeleteFunc(c.storedHarms(c.query.queues), func(h harm) bool { return !c.key.Reach.HasQueue(h.queue) })
	out.Items = append(out.Items, troublesOf(harms)...)
	for _, t := range result.Diagnosis.Troubles {
		item := troubleJSON{Explanation: explain.Cause(&t.Findings[0]), QueueCount: t.QueueCount}
		for _, f := range t.Findings {
			queue := troubledQueueJSON{Name: f.Queue, Count: f.Count}
			if f.SinceMs != 0 {
				queue.Seconds = (result.Diagnosis.AtMs - f.SinceMs) / 1000
			}
			item.Queues = append(item.Queues, queue)
		}
		out.Items = append(out.Items, item)
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

// troublesOf gathers the queues that have the same kind of harm, which must be next to each other.
func troublesOf(harms []harm) (troubles []troubleJSON) {
	for i, h := range harms {
		if i == 0 || h.Cause != harms[i-1].Cause {
			troubles = append(troubles, troubleJSON{Explanation: explain.Explanation{Cause: h.Cause, Severity: h.Severity, Label: h.Label, Advice: h.Advice}})
		}
		t := &troubles[len(troubles)-1]
		t.QueueCount++
		if len(t.Queues) < fsm.MaxFindings {
			t.Queues = append(t.Queues, troubledQueueJSON{Name: h.queue})
		}
	}
	return troubles
}

func (c *request) explainSpool(a *fsm.QueryResult) []explain.Explanation {
	return explain.Spool(&a.Spools[0], a.Diagnosis, c.seesHiddenSettings())
}

// causesOf explains why the messages of a queue wait, and then what is wrong with its spool. It returns nil if
// it cannot tell, because the queue is worth showing without the causes.
func (c *request) causesOf(q *fsm.QueueStats) []causeJSON {
	result, p := c.read(fsm.Query{Kind: fsm.QueryDiagnosis, Queue: c.queue})
	if p != nil {
		return nil
	}
	c.query.handle = c.loadSealer()
	causes := []causeJSON{}
	for _, h := range c.storedHarms([]string{c.queue}) {
		causes = append(causes, causeJSON{Explanation: h.Explanation})
	}
	for _, t := range result.Diagnosis.Troubles {
		f := &t.Findings[0]
		cause := causeJSON{Explanation: explain.Finding(f, q, result.Diagnosis.AtMs)}
		if f.Message != nil {
			cause.Message = new(c.messageOf(f.Message))
		}
		causes = append(causes, cause)
	}
	for _, e := range c.explainSpool(&result) {
		causes = append(causes, causeJSON{Explanation: e})
	}
	return causes
}
