package httpapi

import (
	"context"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// This file reserves the memory for the response to a read. Like a receive, a read cannot know what it will get, so
// it reserves an estimate first, and keeps only the length of the response while the client reads that.

const (
	// resultCopies is how often a result is in memory: as the leader has sent it, decoded, converted, and in the
	// growing buffer of the response, where escapes may lengthen it.
	resultCopies = 6
	// itemBytes is the length of an item of a listing, apart from a document or filters.
	itemBytes = 1 << 10
	// maxTroubles is about the number of ways in which a cause and a severity can go together.
	maxTroubles = 32
	// minExpectedJobs is the lowest estimate of a queue's jobs. It allows for those that a lagging node has not seen.
	minExpectedJobs = 32
	// historyBytes is the memory for the history of one queue.
	historyBytes = 128 << 10
	// matchFactor is the most memory that a byte of a regular expression takes once it is compiled.
	matchFactor = 16 << 10
	// readStackBytes is how much the stack of a large read outgrows that of other requests.
	readStackBytes = 16 << 10
	// unreservedBytes is the estimate up to which a read reserves nothing, so that it never waits.
	unreservedBytes = 32 << 10
)

// resultBytes estimates the length of the result of a query.
func (s *Server) resultBytes(q fsm.Query) int {
	items := max(q.Limit, len(q.IDs), 1)
	switch q.Kind {
	case fsm.QueryQueues, fsm.QueryStats:
		if len(q.Names) > 0 {
			items = min(items, len(q.Names))
			return items*itemBytes + min(items*fsm.MaxMetadataBytes, partBytes)
		}
	case fsm.QueryTopic:
		return s.localTopicBytes(q)
	case fsm.QueryTopics:
		if q.Queue != "" {
			return items*itemBytes + partBytes
		}
	case fsm.QueryDocument:
		return fsm.MaxDocumentBytes
	case fsm.QueryDocuments:
		if q.MaxBytes > 0 {
			return min(items*fsm.MaxDocumentBytes, q.MaxBytes+fsm.MaxDocumentBytes)
		}
	case fsm.QueryDiagnosis:
		if q.Queue != "" {
			return maxTroubles * itemBytes
		}
		return maxTroubles * fsm.MaxFindings * itemBytes / 4 // These findings name no message.
	case fsm.QueryJobs:
		if q.Name != "" {
			return itemBytes + fsm.MaxReasonFilterBytes
		}
		return s.expectedJobs(q) * (itemBytes + fsm.MaxReasonFilterBytes)
	case fsm.QueryTrail:
		return (items + fsm.MaxSubscriptions) * itemBytes
	}
	return items * itemBytes
}

func matchBytes(expression string) int64 { return matchFactor * int64(len(expression)) }

// localTopicBytes returns the length of a topic in this node's own state, which is read without a copy of its
// filters. The largest topic is thousands of times as long as a usual one.
func (s *Server) localTopicBytes(q fsm.Query) int {
	local, _ := s.broker.ReadStale(context.Background(), q)
	if len(local.Topics) == 0 {
		return itemBytes
	}
	return itemBytes + local.Topics[0].Bytes()
}

// expectedJobs estimates the number of a queue's jobs from this node's own state. Memory for the most that a queue can
// have would be a large part of what a small node has for all responses.
func (s *Server) expectedJobs(q fsm.Query) int {
	local, _ := s.broker.ReadStale(context.Background(), q)
	return max(len(local.Jobs), minExpectedJobs)
}

// reserveResult waits until there is memory for the result of a query, and for a response that is made of it.
func (c *request) reserveResult(q fsm.Query) *problem {
	if c.s.responses == nil {
		return nil
	}
	if q.Kind == fsm.QueryInspect { // The payload is written as it is.
		return c.reserveResponse(c.s.maxPayloadBytes)
	}
	return c.reserveResponse(int64(resultCopies*c.s.resultBytes(q)) + matchBytes(q.Match))
}

// reserveTopic reserves the memory to read the request's topic. A handler that reads the topic after it has changed
// it calls this first, so that a lack of memory leaves the topic unchanged.
func (c *request) reserveTopic() *problem {
	return c.reserveResult(fsm.Query{Kind: fsm.QueryTopic, Spool: c.spool, Topic: c.topic})
}

// reserveResponse waits until the request holds at least so many bytes for its response.
func (c *request) reserveResponse(bytes int64) *problem {
	if bytes <= max(unreservedBytes, c.responseMemory.Bytes()) {
		return nil
	}
	if c.responseMemory.Bytes() == 0 {
		c.hold.Add(readStackBytes)
	}
	c.responseMemory.Set(0) // Requests that wait while they hold memory could deadlock.
	if !c.responseMemory.Grow(bytes, bytes, c.responseDeadline()) {
		return unreadable(errNoMemory)
	}
	return nil
}

// responseDeadline returns the deadline of a wait for the memory of a response. A response that is written in parts
// has started, so each further part gets new time.
func (c *request) responseDeadline() budget.Deadline {
	if c.wrote {
		return budget.Within(admissionTimeout)
	}
	return c.admission.Deadline
}

// keepOnly gives back what a read has reserved beyond the length of its response.
func (c *request) keepOnly(length int) {
	c.responseMemory.Set(min(c.responseMemory.Bytes(), int64(length)))
}

// resultMemory adapts a request to [sqs.Memory].
type resultMemory request

// Reserve implements [sqs.Memory].
func (c *resultMemory) Reserve(q fsm.Query) error {
	if (*request)(c).reserveResult(q) != nil {
		return errNoMemory
	}
	return nil
}
