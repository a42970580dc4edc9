package httpapi

import (
	"fmt"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/permit"
)

// This file keeps a limited API key to its queues and topics. Every name that a request reaches goes through
// [request.authorizeNames], and every query carries the key's [fsm.Reach]. See "Limited keys" in DESIGN.md.

var (
	problemLimitedKey = &problem{status: 403, outcome: "forbidden",
		message: "This API key is limited to some queues and topics, and this request is not about one of them. Nothing was changed. Use an API key with the required access."}
	problemUnknownOrigins = &problem{status: 403, outcome: "forbidden",
		message: "This API key is limited to some queues, and the messages may have come from others. Nothing was moved. Name the queue to move them to."}
	problemLimitChanged = unavailable(fsm.NotAppliedError("the queues or topics of its API key have just changed"))
)

func problemOutsideLimit(kind, name string) *problem {
	return &problem{status: 403, outcome: "forbidden",
		message: fmt.Sprintf("This API key may not use the %s %s. Nothing was changed. Use an API key that lists that %[1]s.", kind, name)}
}

// authorizeNames checks that the API key may use a queue and a topic. Either may be empty.
func (c *request) authorizeNames(queue, topic string) *problem {
	switch reach := c.key.Reach; {
	case queue != "" && !reach.HasQueue(queue):
		c.outside = queue
		return problemOutsideLimit("queue", queue)
	case topic != "" && !reach.HasTopic(topic):
		c.outside = topic
		return problemOutsideLimit("topic", topic)
	}
	return nil
}

// authorizeQueues is like [request.authorizeNames] for several queues.
func (c *request) authorizeQueues(queues ...string) *problem {
	for _, queue := range queues {
		if p := c.authorizeNames(queue, ""); p != nil {
			return p
		}
	}
	return nil
}

// authorizeHolder checks the queue that holds a message. The error does not name it, because the request has not either.
func (c *request) authorizeHolder(queue string) *problem {
	if c.authorizeNames(queue, "") != nil {
		return problemLimitedKey
	}
	return nil
}

// authorizeInput checks what the headers and the query have added to the names in the path.
func (c *request) authorizeInput() *problem {
	if c.key.Reach == nil {
		return nil
	}
	if p := c.authorizeNames(c.queue, c.topic); p != nil {
		return p
	}
	if p := c.authorizeQueues(c.query.queues...); p != nil {
		return p
	}
	return c.authorizeToken(c.token)
}

// authorizeToken checks the queue of a lease or a handle. If that queue no longer exists, the state machine refuses the token.
func (c *request) authorizeToken(token fsm.Token) *problem {
	if c.key.Reach == nil || token.Queue == 0 || token.Queue == c.authorizedQueue {
		return nil
	}
	name := c.s.broker.QueueName(c.spool, token.Queue)
	if mayBeNew := name == ""; mayBeNew {
		if p := c.catchUp(); p != nil {
			return p
		}
		name = c.s.broker.QueueName(c.spool, token.Queue)
	}
	if p := c.authorizeHolder(name); p != nil {
		return p
	}
	c.authorizedQueue = token.Queue
	return nil
}

// authorizeCommand checks every queue and topic that a command names.
func (c *request) authorizeCommand(command *fsm.Command) *problem {
	if c.key.Reach == nil {
		return nil
	}
	if p := c.authorizeNames(command.Queue, command.Topic); p != nil {
		return p
	}
	if command.JobOrder != nil && command.ToOrigin && !c.key.Reach.HasQueue("*") {
		return problemUnknownOrigins
	}
	if command.Subscribers != nil {
		for _, s := range *command.Subscribers {
			if p := c.authorizeQueues(s.Queue, s.DeadLetterQueue); p != nil {
				return p
			}
		}
	}
	return c.authorizeQueues(targetOf(command))
}

// review is called before each command that is no item of a batch.
func (c *request) review(command *fsm.Command) *problem {
	if p := c.authorizeCommand(command); p != nil {
		return p
	}
	return c.noteChange(command)
}

// guard is a request as the SQS adapter and the store of schedules see it.
type guard request

// Permits returns an error unless the API key may use a queue and a topic.
func (g *guard) Permits(queue, topic string) error {
	return g.refuse((*request)(g).authorizeNames(queue, topic))
}

// Review returns an error if a command must not be proposed.
func (g *guard) Review(command *fsm.Command) error {
	return g.refuse((*request)(g).review(command))
}

// refuse ends the request with p, in the way of a permission that was withdrawn.
func (g *guard) refuse(p *problem) error {
	if p == nil {
		return nil
	}
	g.withdrawn = p
	return permit.Withdrawn{Refusal: p}
}
