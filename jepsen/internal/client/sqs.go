package client

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// Attempt identifies one attempt of an SQS call, as the headers of an AWS SDK do.
type Attempt struct {
	Target
	Client     int
	Invocation string // a UUID, shared by all attempts of the call
	Number     int    // the number of the attempt, starting at 1
}

type members = map[string]any

// sqs makes one attempt of an SQS call in the JSON protocol, and records it in the test history. The
// "list" argument has one history operation for each entry of the request. Each operation is recorded with
// the outcome of the whole request, unless the "parse" callback gives it a different outcome.
func (c *Client) sqs(ctx context.Context, at Attempt, action string, body members, list []*history.Op, parse func([]byte) error) {
	for _, o := range list {
		o.Client, o.Node, o.Invocation, o.Attempt = at.Client, at.Node, at.Invocation, at.Number
		c.Rec.Begin(o)
	}
	r := request{method: http.MethodPost, header: map[string]string{
		"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": "AmazonSQS." + action, "X-Amz-Security-Token": c.Key,
		"Amz-Sdk-Invocation-Id": at.Invocation, "Amz-Sdk-Request": fmt.Sprintf("attempt=%d; max=16", at.Number),
	}}
	if action != "CreateQueue" {
		body["QueueUrl"] = at.SQS + "/" + spool + "/" + sqsName(list[0].Queue)
	}
	r.body, _ = json.Marshal(body) // Encoding strings and numbers cannot fail.
	whole := &history.Op{WaitSeconds: list[0].WaitSeconds}
	c.exchange(ctx, at.SQS+"/", whole, r, readSQSError, func(a response) error {
		err := parse(a.body)
		if err != nil {
			whole.ErrorKind = history.Malformed
		}
		return err
	})
	batch := strings.HasSuffix(action, "Batch")
	if batch && whole.Outcome == history.Refused && whole.Status != 0 {
		whole.Outcome = history.Unknown // Some entries may have taken effect before a failing entry made the whole request fail.
	}
	for _, o := range list {
		if o.Status = whole.Status; o.Outcome == "" || whole.Outcome != history.OK {
			o.Outcome, o.ErrorKind, o.Error, o.RetryAfter = whole.Outcome, whole.ErrorKind, whole.Error, whole.RetryAfter
		}
		if batch {
			o.Batch = list[0].ID
		}
		c.Rec.End(o)
	}
}

func readSQSError(o *history.Op, body []byte, h http.Header) {
	var e struct{ Message string }
	code, _, _ := strings.Cut(h.Get("X-Amzn-Query-Error"), ";")
	if json.Unmarshal(body, &e) != nil || code == "" {
		code, e.Message = history.Malformed, fmt.Sprintf("%.200s", body)
	}
	ms, _ := integer(h, "X-Amz-Retry-After") // Like the SDKs, ignore an invalid value.
	o.ErrorKind, o.Error, o.RetryAfter = code, e.Message, time.Duration(ms)*time.Millisecond
}

// sqsName returns the name that SQS clients use for a queue. The recorded history uses the queue's name in
// the native /v1 API instead.
func sqsName(queue string) string { return strings.Replace(queue, ":", ".", 1) }

// nativeID converts an SQS MessageId to the form of a native message id, "queue-message". The server adds
// a fixed offset to each of the two numbers when it builds a MessageId. The converted ids therefore differ
// from the real ids, but sort in the same order.
func nativeID(uuid string) (string, error) {
	digits := strings.ReplaceAll(uuid, "-", "")
	if len(digits) == 32 && digits[12] == '8' {
		queue, queueErr := strconv.ParseUint(digits[:12]+digits[13:16], 16, 64)
		number, numberErr := strconv.ParseUint(digits[16:], 16, 64)
		if queueErr == nil && numberErr == nil {
			return fmt.Sprintf("%d-%d", queue, number&(1<<62-1)), nil
		}
	}
	return "", fmt.Errorf("the MessageId %q is not a version 8 UUID", uuid)
}

func checkMD5(body, reported string) error {
	if sum := md5.Sum([]byte(body)); hex.EncodeToString(sum[:]) != reported {
		return fmt.Errorf("%q is not the MD5 of the body %.100q", reported, body)
	}
	return nil
}

// SQSCreateQueue creates a queue with the attributes.
func (c *Client) SQSCreateQueue(ctx context.Context, at Attempt, queue string, attributes map[string]string) *history.Op {
	o := &history.Op{Kind: history.QueueCreate, Queue: queue}
	c.sqs(ctx, at, "CreateQueue", members{"QueueName": sqsName(queue), "Attributes": attributes}, []*history.Op{o}, func([]byte) error { return nil })
	return o
}

// sqsResult is the result of a single request, or of one entry of a batch.
type sqsResult struct {
	ID, MessageID, MD5OfMessageBody string
	SenderFault                     bool
	Code, Message                   string
}

// sqsEach performs an action on the entries. It uses the plain action if there is one entry, and the batch
// form of the action if there are several.
func (c *Client) sqsEach(ctx context.Context, at Attempt, action string, entries []members, list []*history.Op, succeeded func(*history.Op, sqsResult) error) {
	if len(entries) == 1 {
		c.sqs(ctx, at, action, entries[0], list, func(body []byte) error {
			var r sqsResult
			if err := json.Unmarshal(body, &r); err != nil && len(body) > 0 {
				return err
			}
			return succeeded(list[0], r)
		})
		return
	}
	open := map[string]*history.Op{}
	for i, e := range entries {
		e["Id"], open[strconv.Itoa(i)] = strconv.Itoa(i), list[i]
	}
	c.sqs(ctx, at, action+"Batch", members{"Entries": entries}, list, func(body []byte) error {
		var results struct{ Successful, Failed []sqsResult }
		if err := json.Unmarshal(body, &results); err != nil {
			return err
		}
		for i, r := range append(results.Successful, results.Failed...) {
			o := open[r.ID]
			delete(open, r.ID)
			switch {
			case o == nil:
				return fmt.Errorf("the entry %q is unknown or has two results", r.ID)
			case i < len(results.Successful):
				if err := succeeded(o, r); err != nil {
					return err
				}
			case r.SenderFault:
				o.Outcome, o.ErrorKind, o.Error = history.Refused, r.Code, r.Message
			default:
				o.Outcome, o.ErrorKind, o.Error = history.Unknown, r.Code, r.Message
			}
		}
		if len(open) > 0 {
			return fmt.Errorf("%d entries have no result", len(open))
		}
		return nil
	})
}

// sqsAttribute is a message attribute of the type String.
type sqsAttribute struct{ DataType, StringValue string }

// SQSSend sends messages to one queue. A request's Key is sent as the MessageDeduplicationId.
func (c *Client) SQSSend(ctx context.Context, at Attempt, list ...SendRequest) (ops []*history.Op) {
	var entries []members
	for _, r := range list {
		attributes := map[string]sqsAttribute{}
		for name, value := range r.Attributes {
			attributes[name] = sqsAttribute{"String", value}
		}
		e := members{"MessageBody": r.Payload, "MessageAttributes": attributes}
		if r.Group != "" {
			e["MessageGroupId"] = r.Group
		}
		if r.Key != "" {
			e["MessageDeduplicationId"] = r.Key
		}
		entries, ops = append(entries, e), append(ops, r.op(at.Client))
	}
	c.sqsEach(ctx, at, "SendMessage", entries, ops, func(o *history.Op, r sqsResult) (err error) {
		if o.MessageID, err = nativeID(r.MessageID); err != nil {
			return err
		}
		return checkMD5(o.Payload, r.MD5OfMessageBody)
	})
	return ops
}

// sqsMessage is one message of a ReceiveMessage response.
type sqsMessage struct {
	MessageID, ReceiptHandle, Body, MD5OfBody string
	Attributes                                map[string]string
	MessageAttributes                         map[string]sqsAttribute
}

func (m sqsMessage) delivery() (d history.Delivery, err error) {
	d.Payload, d.Lease, d.Group = m.Body, m.ReceiptHandle, m.Attributes["MessageGroupId"]
	if d.ID, err = nativeID(m.MessageID); err != nil {
		return d, err
	}
	count, err := strconv.Atoi(m.Attributes["ApproximateReceiveCount"])
	if err != nil {
		return d, fmt.Errorf("the receive count of %s: %w", d.ID, err)
	}
	d.Retries, d.Attributes = count-1, map[string]string{}
	for name, a := range m.MessageAttributes {
		d.Attributes[name] = a.StringValue
	}
	if arn := m.Attributes["DeadLetterQueueSourceArn"]; arn != "" {
		d.MovedFrom = &history.Origin{Queue: arn[strings.LastIndexByte(arn, ':')+1:], ID: d.ID}
	}
	return d, checkMD5(m.Body, m.MD5OfBody)
}

// SQSReceive receives up to r.Max messages. If r.Key is set, it is sent as the ReceiveRequestAttemptId.
func (c *Client) SQSReceive(ctx context.Context, at Attempt, r KeyedRecvRequest) *history.Op {
	o := &history.Op{Kind: history.KeyedRecv, Queue: r.Queue, Key: r.Key, PerGroup: r.Max, LeaseSeconds: r.LeaseSeconds, WaitSeconds: r.WaitSeconds}
	all := []string{"All"}
	body := members{
		"MaxNumberOfMessages": r.Max, "VisibilityTimeout": r.LeaseSeconds, "WaitTimeSeconds": r.WaitSeconds,
		"MessageSystemAttributeNames": all, "MessageAttributeNames": all,
	}
	if r.Key != "" {
		body["ReceiveRequestAttemptId"] = r.Key
	}
	c.sqs(ctx, at, "ReceiveMessage", body, []*history.Op{o}, func(body []byte) error {
		var result struct{ Messages []sqsMessage }
		if err := json.Unmarshal(body, &result); err != nil {
			return err
		}
		for _, m := range result.Messages {
			d, err := m.delivery()
			if err != nil {
				return err
			}
			o.Deliveries = append(o.Deliveries, d)
		}
		return nil
	})
	return o
}

// SQSDelete deletes messages of one queue. Each is recorded as an ack.
func (c *Client) SQSDelete(ctx context.Context, at Attempt, leases ...Token) (ops []*history.Op) {
	var entries []members
	for _, t := range leases {
		entries, ops = append(entries, members{"ReceiptHandle": t.Secret}), append(ops, t.op(at.Client, history.Ack))
	}
	c.sqsEach(ctx, at, "DeleteMessage", entries, ops, func(*history.Op, sqsResult) error { return nil })
	return ops
}

// SQSChangeVisibility sets a lease's remaining time. It is recorded as a renewal or, for 0
// seconds, as a release.
func (c *Client) SQSChangeVisibility(ctx context.Context, at Attempt, lease Token, seconds int) *history.Op {
	o := lease.op(at.Client, history.Renew)
	if o.LeaseSeconds = seconds; seconds == 0 {
		o.Kind = history.Release
	}
	c.sqs(ctx, at, "ChangeMessageVisibility", members{"ReceiptHandle": lease.Secret, "VisibilityTimeout": seconds}, []*history.Op{o}, func([]byte) error { return nil })
	return o
}
