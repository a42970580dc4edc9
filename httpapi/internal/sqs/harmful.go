package sqs

import (
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/internal/loss"
)

// This file refuses the attributes that can only lose messages beside a queue that coalesces, which only the native API
// creates. A request that repeats a stored attribute succeeds.

// checkTarget refuses a dead-letter queue that coalesces, unless the call's queue has it already.
func (c *Call) checkTarget(target queue) *wire.Error {
	if target.Settings.Coalesce == 0 {
		return nil
	}
	switch own, err := c.readQueue(c.Queue); {
	case err == nil && own.Settings.DeadLetterQueue == target.Name:
		return nil
	case err != nil && err != errNoQueue:
		return err
	}
	return errCoalescingTarget(target.Name)
}

// checkSubscriptionTarget is like [Call.checkTarget] for the dead-letter queue of a subscription, which need not exist.
func (c *Call) checkSubscriptionTarget(name string) *wire.Error {
	switch target, err := c.readQueue(name); {
	case err == nil && target.Settings.Coalesce != 0:
		return errCoalescingTarget(name)
	case err != errNoQueue:
		return err
	}
	return nil
}

func errCoalescingTarget(name string) *wire.Error {
	return invalid("The RedrivePolicy is invalid: the queue %s %s", awsName(name), loss.CoalescedDeadLetters)
}

// checkContentDedup refuses to turn on content-based deduplication in a queue that coalesces.
func (c *Call) checkContentDedup(given map[string]string) *wire.Error {
	if given[attrContentDedup] != "true" {
		return nil
	}
	q, err := c.readQueue(c.Queue)
	if err == nil && q.Settings.Coalesce != 0 && q.meta.text(attrContentDedup) != "true" {
		return badAttribute(attrContentDedup, "false in a queue that coalesces, which would drop a request that equals an earlier one")
	}
	return err
}
