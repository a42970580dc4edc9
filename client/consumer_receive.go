package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// next polls for messages. All attempts carry the same random receive key, for which the
// server returns the same leases again. A retry therefore gets the messages of a lost response.
//
// next returns when it gets messages, when it is certain that no attempt leased a message, when an error
// is permanent, or when the shutdown begins. If the queue is rate limited, next first waits for the limit,
// but at most for maxRatePause. It then returns [RateLimited], unless an earlier attempt may have leased
// messages.
func (r *consumerRun) next(polling context.Context, wanted demand) ([]*Delivery, error) {
	c, key := r.fastFailoverClient(failoverAfter), rand.Text()
	unresolved := false // whether an attempt without a response may have leased messages
	reported, rejections := false, 0
	c.config.RetryFor = reportAfter
	if !c.reachedCluster.Load() { // The address may be wrong.
		c.config.RetryFor = errorPause
	}
	if wanted.isPrompt() {
		deliveries, err := r.pollPromptly(polling, c, key, wanted)
		if err == nil {
			return deliveries, nil
		}
		unresolved = errors.Is(err, Unknown)
	}
	r.pause.await(r.receiving)
	for r.receiving.Err() == nil {
		k := r.receiveCall(c, key, wanted, pollWait)
		k.retrying = r.receiving
		deliveries, a, err := r.poll(polling, c, k)
		retried := err == nil && a.attempts > 1
		unresolved = unresolved || retried || errors.Is(err, Unknown)
		if rejections++; !mayBeFromGateway(err) {
			rejections = 0
		}
		awaitsGateway := r.hasReceived.Load() && rejections > 0 && rejections <= gatewayErrors
		switch {
		case len(deliveries) > 0, errors.Is(err, ReceiveKeySpent), err == nil && !unresolved:
			return deliveries, nil
		case err == nil, r.receiving.Err() != nil:
		case rejections == 1: // A mistake in the configuration ends a new consumer after the second one.
			sleep(r.receiving, errorPause)
		case !temporary(err) && !awaitsGateway:
			return nil, err
		case errors.Is(err, RateLimited):
			e, _ := errors.AsType[*Error](err)
			sleep(r.receiving, min(cmp.Or(e.RetryAfter, errorPause), maxRatePause))
			if !unresolved {
				return nil, err
			}
		default:
			r.reportOutage(err, !reported)
			c, reported = r.fastFailoverClient(failoverAfter), true
			sleep(r.receiving, errorPause)
		}
	}
	if unresolved {
		cleanup, cancel := withGrace(r.receiving, settleGrace)
		defer cancel()
		if err := r.fastFailoverClient(failoverAfter).AbandonReceive(cleanup, r.Queue, key); err != nil {
			r.report(nil, fmt.Errorf("messages may stay leased until their leases expire, because the last receive could not be undone: %w", err))
		}
	}
	return nil, nil
}

var errExpiredOnArrival = fmt.Errorf("the message was not processed, because it took longer to arrive than its lease lasts; unless the process was frozen, use a longer lease: %w", ErrLeaseLost)

// headerSettled says that the acks in the body of a receive are stored.
const headerSettled = "Spoolraft-Settled"

// pollPromptly makes one attempt at a receive that does not wait, and so can go to the leader and carry acks.
func (r *consumerRun) pollPromptly(ctx context.Context, c *Client, key string, wanted demand) ([]*Delivery, error) {
	carriesAcks := len(wanted.acks) > 0
	if r.pause.isOn() || r.receiving.Err() != nil {
		if carriesAcks {
			r.ackAll(wanted.acks)
		}
		return nil, nil
	}
	k := r.receiveCall(c, key, wanted, 0)
	k.oneAttempt = true
	if carriesAcks {
		defer r.slots.endAcks()
		k.header.Set("Content-Type", typeBatch)
		k.body = encodeSettles(acksOf(wanted.acks), indexes(len(wanted.acks)))
	}
	deliveries, a, err := r.poll(ctx, c, k)
	stored := err == nil && a.header.Get(headerSettled) == "true"
	r.concludeAcks(wanted.acks, func(int) bool { return stored })
	return deliveries, err
}

func (r *consumerRun) receiveCall(c *Client, key string, wanted demand, wait time.Duration) call {
	o := ReceiveOptions{Wait: wait, LeaseFor: min(r.LeaseFor, longestLease), Ahead: wanted.ahead}
	k := c.receiveCall(r.Queue, "/recv", o)
	if wanted.count+wanted.ahead > 1 || wanted.isPrompt() {
		k = c.receiveBatchCall(r.Queue, wanted.count, o)
	}
	k = k.keyed(key)
	k.prefer(preferGuard)
	if wanted.fast && r.LeaseFor == 0 {
		k.prefer(preferBrief)
	}
	k.ownRateWait = true
	return k
}

// poll makes the receive k, and prepares its messages for the consumer.
func (r *consumerRun) poll(ctx context.Context, c *Client, k call) ([]*Delivery, *response, error) {
	brief := strings.Contains(k.header.Get("Prefer"), preferBrief)
	requested := time.Now()
	deliveries, a, err := c.receive(ctx, k)
	if err != nil {
		return nil, nil, err
	}
	r.hasReceived.Store(true)
	r.slots.batch.fit(len(deliveries), time.Since(a.began), downloadTarget)
	aloneMs, _ := strconv.Atoi(a.header.Get(headerAlone))
	for _, d := range deliveries {
		d.end = a.localEnd(d.LeaseExpiresAt)
		if renewed, ok := a.renewed[d.Lease]; ok {
			d.end = renewed.end
		}
		if d.AttributesOmitted {
			if err := c.fetchAttributes(ctx, r.Queue, k.query.Get(paramReceiveKey), d); err != nil {
				return nil, nil, err
			}
		}
		d.brief = brief
		d.aloneFor = time.Duration(aloneMs) * time.Millisecond
		d.queueBackoff = a.header.Get(headerBackoff) == "true"
		if len(deliveries) > 1 { // Copy the payload, so that a handler that keeps it does not keep the whole response in memory.
			d.Payload = bytes.Clone(d.Payload)
		}
	}
	deliveries = slices.DeleteFunc(deliveries, func(d *Delivery) bool {
		expired := !d.end.IsZero() && time.Now().After(d.end)
		if expired {
			r.reportLater(d, errExpiredOnArrival)
		}
		return expired
	})
	age := ageOf(requested)
	for _, d := range deliveries {
		d.age = age
	}
	return deliveries, a, nil
}
