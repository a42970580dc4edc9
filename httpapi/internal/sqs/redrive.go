package sqs

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

const (
	maxReceiveCount = 1000
	maxSourceQueues = 10
)

// redrive is a parsed RedrivePolicy.
type redrive struct {
	arn      string // the ARN of the dead-letter queue
	receives uint32
}

// target returns the name that the dead-letter queue has in spoolraft's own (native) API. It ignores the
// ARN's account, which is checked only when the policy is set.
func (r redrive) target() string {
	_, native := parseARN(r.arn)
	return native
}

// decodePolicy decodes a JSON object into the destinations in members, which are keyed by member name. It
// reports false if the text is invalid or has any other member.
func decodePolicy(text string, members map[string]any) bool {
	var object map[string]json.RawMessage
	if len(text) > fsm.MaxMetadataBytes || json.Unmarshal([]byte(text), &object) != nil {
		return false
	}
	for name, value := range object {
		if to := members[name]; to == nil || json.Unmarshal(value, to) != nil {
			return false
		}
	}
	return true
}

func parseRedrive(text string) (redrive, bool) {
	var arn string
	var count json.Number // Clients send the count as a number or as a string.
	ok := decodePolicy(text, map[string]any{"deadLetterTargetArn": &arn, "maxReceiveCount": &count})
	_, target := parseARN(arn)
	n, err := strconv.ParseUint(count.String(), 10, 32)
	return redrive{arn, uint32(n)}, ok && target != "" && err == nil && n >= 1 && n <= maxReceiveCount
}

// setRedrive adds the settings of a RedrivePolicy to a patch. An empty policy removes the
// dead-letter queue.
func (c *Call) setRedrive(text string, patch *fsm.Patch) *wire.Error {
	patch.Set |= fsm.FieldDeadLetterQueue | fsm.FieldUnlimitedRetries
	if text == "" {
		patch.To.DeadLetterQueue, patch.To.UnlimitedRetries = "", true
		return nil
	}
	policy, ok := parseRedrive(text)
	if !ok {
		return invalid("The RedrivePolicy must be a JSON object with deadLetterTargetArn, the ARN of a queue, and maxReceiveCount, from 1 to %d", maxReceiveCount)
	}
	name, err := c.queueOfARN(policy.arn)
	switch {
	case err != nil:
		return err
	case name == "":
		return invalid("The RedrivePolicy is invalid: the dead-letter queue must be in this queue's account, %s", c.accountOf(c.Spool))
	}
	target, err := c.readQueue(name)
	switch {
	case err == errNoQueue, err == nil && target.State != fsm.QueueActive:
		return invalid("The RedrivePolicy is invalid: the dead-letter queue %s does not exist in this spool", awsName(name))
	case err != nil:
		return err
	case isFIFO(name) != isFIFO(c.Queue):
		return invalid("The RedrivePolicy is invalid: a queue and its dead-letter queue must both be standard or both be FIFO")
	}
	if err := c.checkAllowedBy(target); err != nil {
		return err
	}
	if name == c.Queue { // A queue that is its own dead-letter queue retries forever, like a queue without a policy.
		return c.setRedrive("", patch)
	}
	if err := c.checkTarget(target); err != nil {
		return err
	}
	patch.Set |= fsm.FieldMaxRetries
	patch.To.DeadLetterQueue, patch.To.MaxRetries, patch.To.UnlimitedRetries = name, policy.receives-1, false
	return nil
}

// keepExpiry keeps a queue's first dead-letter queue from getting the expired messages too, because Amazon deletes them.
func keepExpiry(patch *fsm.Patch, was *fsm.Settings) {
	if was.DeadLetterQueue == "" && patch.To.DeadLetterQueue != "" {
		patch.Set |= fsm.FieldDeadLetterExpired
	}
}

// redriveOf returns the RedrivePolicy of a queue, or the zero value if it has none. The queue's native
// settings are authoritative. The policy text in the metadata supplies the two things that the settings
// cannot hold: the region in the ARN, and a policy that names the queue itself.
func (c *Call) redriveOf(q queue) redrive {
	s := &q.Settings
	written, _ := parseRedrive(q.meta.text(attrRedrive))
	switch target := written.target(); {
	case s.DeadLetterQueue == "" && target == q.Name:
		return written
	case s.DeadLetterQueue == "" || s.UnlimitedRetries:
		return redrive{}
	case s.DeadLetterQueue == target:
		return redrive{written.arn, s.MaxRetries + 1}
	}
	return redrive{c.arn(s.DeadLetterQueue), s.MaxRetries + 1}
}

// String returns the RedrivePolicy, or "" for the zero value.
func (r redrive) String() string {
	if r.arn == "" {
		return ""
	}
	arn, _ := json.Marshal(r.arn) // Encoding a string cannot fail.
	return fmt.Sprintf(`{"deadLetterTargetArn":%s,"maxReceiveCount":%d}`, arn, r.receives)
}

// isOwnTarget reports whether the RedrivePolicy of q names q itself as the dead-letter queue.
func (c *Call) isOwnTarget(q queue) bool { return c.redriveOf(q).target() == q.Name }

var allowPolicySyntax = syntax{func(value string) (string, bool) {
	_, _, ok := parseAllowPolicy(value)
	return value, ok
}, fmt.Sprintf("a JSON object whose redrivePermission is allowAll, denyAll, or byQueue with 1 to %d sourceQueueArns", maxSourceQueues)}

// parseAllowPolicy parses a RedriveAllowPolicy. The result all is true if the policy allows every source
// queue. Otherwise, sources holds the ARNs of the allowed queues.
func parseAllowPolicy(text string) (all bool, sources []string, ok bool) {
	if text == "" {
		return true, nil, true
	}
	var permission string
	if !decodePolicy(text, map[string]any{"redrivePermission": &permission, "sourceQueueArns": &sources}) {
		return false, nil, false
	}
	for i, arn := range sources {
		sources[i] = strings.TrimSpace(arn)
		if _, name := parseARN(sources[i]); name == "" {
			return false, nil, false
		}
	}
	if permission == "byQueue" {
		return false, sources, len(sources) >= 1 && len(sources) <= maxSourceQueues
	}
	return permission == "allowAll", nil, len(sources) == 0 && (permission == "allowAll" || permission == "denyAll")
}

// checkAllowedBy checks that the call's queue may use target as its dead-letter queue.
func (c *Call) checkAllowedBy(target queue) *wire.Error {
	all, sources, _ := parseAllowPolicy(target.meta.text(attrRedriveAllow))
	if all {
		return nil
	}
	for _, arn := range sources {
		if name, err := c.queueOfARN(arn); err != nil || name == c.Queue {
			return err
		}
	}
	return invalid("The RedrivePolicy is invalid: the RedriveAllowPolicy of %s does not allow this queue", awsName(target.Name))
}
