package httpapi

import (
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/receipt"
)

// These are the API's headers, in the canonical form that net/http uses as map keys.
const (
	headerDelay          = "Spooler-Delay-Seconds"
	headerDedupString    = "Spooler-Dedup-String"
	headerDedupHash      = "Spooler-Dedup-Hash"
	headerLease          = "Spooler-Lease"
	headerHandle         = "Spooler-Handle"
	headerQueue          = "Spooler-Queue"
	headerTopic          = "Spooler-Topic"
	headerCopies         = "Spooler-Copies"
	headerMessageID      = "Spooler-Message-Id"
	headerLeaseExpiresAt = "Spooler-Lease-Expires-At"
	headerLeaseRemaining = "Spooler-Lease-Remaining-Ms"
	headerRetries        = "Spooler-Message-Retries"
	headerState          = "Spooler-Message-State"
	headerCreatedAt      = "Spooler-Message-Created-At"
	headerExpiresAt      = "Spooler-Message-Expires-At"
	headerVisibleAt      = "Spooler-Message-Visible-At"
	headerAppliedIndex   = "Spooler-Applied-Index"

	headerAttributes        = "Spooler-Attributes"
	headerSQSOmitted        = "Spooler-Sqs-Omitted"
	headerAttributesOmitted = "Spooler-Attributes-Omitted"
	headerGroup             = "Spooler-Group"
	headerTenant            = "Spooler-Tenant"
	headerDeliverAt         = "Spooler-Deliver-At"
	headerPriority          = "Spooler-Priority"
	headerReason            = "Spooler-Reason"
	headerMovedFrom         = "Spooler-Moved-From"
	headerPublishID         = "Spooler-Publish-Id"
	headerSQSMessageID      = "Spooler-Sqs-Message-Id"
	headerStableID          = "Spooler-Stable-Id"
	headerFirstID           = "Spooler-First-Id"
	headerFirstCreatedAt    = "Spooler-First-Created-At"
	headerWarning           = "Spooler-Warning"
	headerRetryBackoff      = "Spooler-Retry-Backoff"
)

// headerSet is the set of the specific headers that an operation accepts.
type headerSet uint16

const (
	takesDelay headerSet = 1 << iota
	takesDedup           // either of the two deduplication headers
	takesLease
	takesHandle
	takesTarget   // either a queue or a topic
	takesEnvelope // the attributes, the group and the tenant
	takesReason
	takesDeliverAt
	takesPriority
	takesIdempotencyKey

	// takesMessage is the set of the operations that store a message.
	takesMessage = takesDelay | takesDedup | takesEnvelope | takesDeliverAt | takesPriority | takesIdempotencyKey
)

// readHeaders validates and stores the request's Spooler headers.
func (c *request) readHeaders() *problem {
	takes := c.op.headers
	if p := c.rejectUnknownHeaders(); p != nil || takes == 0 {
		return p
	}
	if takes&(takesLease|takesHandle) != 0 {
		if p := c.readTokens(takes); p != nil {
			return p
		}
	}
	if takes&takesTarget != 0 {
		if p := c.readTarget(); p != nil {
			return p
		}
	}
	if takes&takesDelay != 0 {
		if p := c.readDelay(); p != nil {
			return p
		}
	}
	if takes&takesDeliverAt != 0 {
		if p := c.readDeliverAt(); p != nil {
			return p
		}
	}
	if takes&takesPriority != 0 {
		if p := c.readPriority(); p != nil {
			return p
		}
	}
	if takes&takesEnvelope != 0 {
		if p := c.readEnvelope(); p != nil {
			return p
		}
	}
	if takes&takesReason != 0 {
		text, _, p := c.header(headerReason)
		if p != nil {
			return p
		}
		c.reason = decodeReason(text)
	}
	if takes&takesDedup != 0 {
		return c.readDedup()
	}
	return nil
}

// readTokens verifies and decodes the request's token. That is either a lease or a handle, which
// identifies a message without leasing it. An operation that accepts both kinds requires exactly one of
// them.
func (c *request) readTokens(takes headerSet) *problem {
	leases, handles := c.r.Header[headerLease], c.r.Header[headerHandle]
	if len(leases) > 0 && len(handles) > 0 {
		return badRequest("The request has both %s and %s, but only one is allowed", headerLease, headerHandle)
	}
	sort, values := fsm.Lease, leases
	if takes&takesLease == 0 || len(handles) > 0 {
		sort, values = fsm.Handle, handles
	}
	if len(values) != 1 {
		return problemInvalidToken
	}
	if !c.loadSealer() {
		return problemNoState
	}
	var err error
	if c.token, err = c.sealer.Open(sort, receipt.Token(input.Trim(values[0]))); err != nil {
		return problemInvalidToken
	}
	return nil
}

// readTarget reads the queue or the topic that an ack-and-send stores its message in.
func (c *request) readTarget() *problem {
	topic, topicGiven, p := c.header(headerTopic)
	if p != nil {
		return p
	}
	queue, queueGiven, p := c.header(headerQueue)
	switch {
	case p != nil:
		return p
	case queueGiven && topicGiven:
		return badRequest("The request has both %s and %s, but only one is allowed", headerQueue, headerTopic)
	case topicGiven:
		c.topic, p = checkTopicName("header "+headerTopic, topic)
		return p
	case !queueGiven:
		return badRequest("The header %s, which names the queue to send to, is missing. To publish instead, use %s", headerQueue, headerTopic)
	case !fsm.ValidName(queue):
		return badRequest("The header %s must be a queue name of 1 to %d characters from A-Z a-z 0-9 _ : -", headerQueue, fsm.MaxNameBytes)
	}
	c.queue = queue
	return nil
}

func (c *request) readDelay() *problem {
	text, given, p := c.header(headerDelay)
	if p != nil || !given {
		return p
	}
	c.hasDelay = true
	if c.op.headers&takesDeliverAt != 0 {
		return problemOfInput(c.send.SetDelay("header "+headerDelay, headerDeliverAt, text))
	}
	return problemOfInput(input.Number("header "+headerDelay, text, 0, fsm.MaxDelaySeconds, &c.send.DelaySeconds))
}

// readDeliverAt must follow [request.readDelay].
func (c *request) readDeliverAt() *problem {
	text, given, p := c.header(headerDeliverAt)
	if p != nil || !given {
		return p
	}
	if err := c.send.SetDeliverAt("header "+headerDeliverAt, text); err != nil {
		return problemOfInput(err)
	}
	return problemOfInput(c.send.CheckDue())
}

func (c *request) readPriority() *problem {
	text, given, p := c.header(headerPriority)
	if p != nil || !given {
		return p
	}
	return problemOfInput(input.Priority("header "+headerPriority, text, &c.send.Priority))
}

func (c *request) readDedup() *problem {
	text, textGiven, p := c.header(headerDedupString)
	if p != nil {
		return p
	}
	digest, digestGiven, p := c.header(headerDedupHash)
	switch {
	case p != nil:
		return p
	case textGiven && digestGiven:
		return badRequest("The request has both %s and %s, but only one is allowed", headerDedupString, headerDedupHash)
	case textGiven:
		return problemOfInput(c.send.SetDedupString("header "+headerDedupString, text))
	case digestGiven:
		return problemOfInput(c.send.SetDedupHash("header "+headerDedupHash, digest))
	}
	return nil
}

// header returns the value of a header that may be given once.
func (c *request) header(name string) (value string, given bool, p *problem) {
	switch values := c.r.Header[name]; len(values) {
	case 0:
		return "", false, nil
	case 1:
		return input.Trim(values[0]), true, nil
	default:
		return "", false, badRequest("The header %s is given more than once", name)
	}
}
