package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"time"
)

// This file stores results and progress. wait.go reads them.

// reportFor is how long a handler's report of its progress may hold it up.
const reportFor = 3 * time.Second

// WithResult turns a function that returns a result into a handler for [Consumer.Handle] or [TestSpool.Drain]. The
// result is stored with the ack: a []byte or a string as it is, nil as no result, and any other value as JSON. One that
// cannot be encoded or is too large fails the message without a retry.
//
// The result is ignored if the queue keeps none, or if the function has settled the message itself.
func WithResult[T any](handle func(context.Context, *Delivery) (T, error)) func(context.Context, *Delivery) error {
	return func(ctx context.Context, d *Delivery) error {
		value, err := handle(ctx, d)
		if err != nil || !d.takesResult() {
			return err
		}
		result, err := encodeOutput("result", value, d.MaxResultBytes)
		d.kept.result.Store(result)
		return Permanent(err)
	}
}

func (d *Delivery) takesResult() bool {
	return d.MaxResultBytes > 0 && d.kept != nil && !d.kept.settledByHandler()
}

// encodeOutput encodes a result or a progress report, and returns nil for a nil value. A limit of 0 is left to the server.
func encodeOutput(what string, value any, limit int) (*[]byte, error) {
	encoded, err := encodeValue(value)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the %s cannot be encoded as JSON: %w", what, err)
	case limit > 0 && len(encoded) > limit:
		return nil, fmt.Errorf("the %s is larger than the limit of %d bytes", what, limit)
	case encoded == nil:
		return nil, nil
	}
	return &encoded, nil
}

// encodeValue returns bytes that share no memory with the value, because a request may outlast the call.
func encodeValue(value any) ([]byte, error) {
	switch v := value.(type) {
	case []byte:
		return bytes.Clone(v), nil
	case string:
		return []byte(v), nil
	}
	encoded, err := json.Marshal(value)
	if string(encoded) == "null" {
		return nil, nil
	}
	return encoded, err
}

// AckWithResult atomically acks a delivery and stores its result. It encodes the result as [WithResult] does. After an
// error such as [ResultsDisabled], [PayloadTooLarge] or [NodeFull], the message stays leased.
func (c *Client) AckWithResult(ctx context.Context, lease string, result any) error {
	encoded, err := encodeOutput("result", result, 0)
	if err != nil {
		return invalid(err)
	}
	return c.Settle(ctx, Settle{Lease: lease, Op: OpAck, Result: encoded})
}

// Report stores the progress of a leased message, in place of its last report. It encodes the progress as [WithResult]
// does, and does not renew the lease. A handler calls [Delivery.Report] instead.
func (c *Client) Report(ctx context.Context, lease string, progress any) error {
	encoded, err := encodeOutput("progress", progress, 0)
	if err != nil {
		return invalid(err)
	}
	return c.Settle(ctx, Settle{Lease: lease, Op: opProgress, Result: orEmpty(encoded)})
}

func orEmpty(encoded *[]byte) *[]byte {
	if encoded == nil {
		return &[]byte{}
	}
	return encoded
}

// Report is like [Client.Report], but an outage or a full node does not fail the job. The report is then logged and
// dropped within three seconds. If the message was cancelled or its lease has ended, Report cancels the handler's
// context and returns [ErrLeaseLost].
func (d *Delivery) Report(ctx context.Context, progress any) error {
	encoded, err := encodeOutput("progress", progress, d.MaxResultBytes)
	if err != nil {
		return err
	}
	report := Settle{Lease: d.Lease, Op: opProgress, Result: orEmpty(encoded)}
	if d.OnReport != nil {
		d.OnReport(*report.Result)
	}
	if builtByTest := d.client == nil; builtByTest {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, reportFor)
	defer cancel()
	switch err := d.client.Settle(limited, report); {
	case leaseGone(err):
		if d.kept != nil {
			d.kept.lose()
		}
		return ErrLeaseLost
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case temporary(err):
		d.noteError(fmt.Errorf("the progress was not stored, and the job continues: %w", err))
		return nil
	default:
		return err
	}
}

func (d *Delivery) noteError(err error) {
	if d.kept != nil && d.kept.run != nil {
		d.kept.run.report(d, err)
		return
	}
	log.Printf("spoolraft: message %s: %v", d.ID, err)
}

// ack returns the settlement of a job that has succeeded.
func (l *keptLease) ack() Settle {
	return Settle{Lease: l.delivery.Lease, Op: OpAck, Result: l.result.Load()}
}

func (l *keptLease) resultBytes() int { return Settle{Result: l.result.Load()}.size() }

// insteadOfResult returns the settlement that replaces an ack whose result can never be stored.
func (l *keptLease) insteadOfResult(refusal error) (_ Settle, isFinal bool) {
	e, failed := errors.AsType[*Error](refusal)
	switch {
	case failed && e.Kind == ResultsDisabled:
		return Settle{Lease: l.delivery.Lease, Op: OpAck}, true
	case failed && e.Status == http.StatusRequestEntityTooLarge:
		err := fmt.Errorf("the result is too large: %w", e)
		l.run.reportLater(l.delivery, err)
		return Settle{Lease: l.delivery.Lease, Op: OpFail, Reason: failureReason(err)}, true
	}
	return Settle{}, false
}
