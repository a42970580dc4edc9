package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// This file prints and acknowledges the messages that recv has received.

// handle prints the deliveries in order, and acknowledges each if r.ack is set. It releases the messages
// that it does not print. Once ctx is canceled, handle starts no further message. Once the context named
// finishing is canceled, handle also abandons the current message.
func (r *receiver) handle(ctx, finishing context.Context, deliveries []*client.Delivery) error {
	defer func() { r.release(deliveries) }()
	if r.pipe != nil && len(deliveries) > 0 {
		holding, stop := context.WithCancel(finishing)
		defer stop()
		go r.keepLeases(holding, deliveries)
	}
	for len(deliveries) > 0 && ctx.Err() == nil {
		part := deliveries[:1]
		if r.toFile {
			part = deliveries
		}
		printed, printErr := r.printAll(finishing, part)
		deliveries = deliveries[len(printed):]
		if err := cmp.Or(r.ackAll(finishing, printed), printErr); err != nil {
			return err
		}
	}
	return nil
}

// keepLeases renews leases until ctx ends, because the reader of a pipe may be busy with an earlier message for any time.
func (r *receiver) keepLeases(ctx context.Context, deliveries []*client.Delivery) {
	const shortest, longest = 250 * time.Millisecond, 10 * time.Second // The end of a lease is by the server's clock.
	interval := min(max(time.Until(deliveries[0].LeaseExpiresAt)/3, shortest), longest)
	renewals := settlementsOf(deliveries, client.OpRenew)
	for i := range renewals {
		renewals[i].LeaseFor = time.Duration(r.leaseFor)
	}
	for !deliveries[0].LeaseExpiresAt.IsZero() && sleep.For(ctx, interval) {
		_, _ = r.patient.SettleBatch(ctx, renewals) // Some may be acked by now, and an ack reports a lease that is lost.
	}
}

// printAll returns the deliveries that it has printed.
func (r *receiver) printAll(ctx context.Context, deliveries []*client.Delivery) ([]*client.Delivery, error) {
	for i, d := range deliveries {
		if err := r.printUntil(ctx, d); err != nil {
			return deliveries[:i], exit.Partly(err, "message %s was not printed and read in full, so it stays in the queue", d.ID)
		}
		r.printed++
		r.grouped = r.grouped || d.Group != ""
	}
	return deliveries, nil
}

func (r *receiver) ackAll(ctx context.Context, printed []*client.Delivery) error {
	switch {
	case !r.ack, len(printed) == 0:
	case len(printed) == 1:
		if err := r.patient.Ack(ctx, printed[0].Lease); err != nil {
			return exit.Partly(err, "message %s was printed, but may be delivered again because its ack failed", printed[0].ID)
		}
	default:
		if _, err := r.patient.SettleBatch(ctx, settlementsOf(printed, client.OpAck)); err != nil {
			return exit.Partly(err, "the last %d messages were printed, but may be delivered again because their acks failed", len(printed))
		}
	}
	return nil
}

func settlementsOf(deliveries []*client.Delivery, op client.Op) []client.Settle {
	all := make([]client.Settle, len(deliveries))
	for i, d := range deliveries {
		all[i] = client.Settle{Lease: d.Lease, Op: op, KeepPlace: op == client.OpRelease}
	}
	return all
}

// printUntil prints a message. Printing blocks if the reader of the output has stalled, so printUntil
// returns an error as soon as ctx is canceled.
func (r *receiver) printUntil(ctx context.Context, d *client.Delivery) error {
	done, first := make(chan error, 1), r.printed == 0
	go func() {
		err := r.print(d, first)
		if err == nil && r.pipe != nil {
			err = term.AwaitRead(ctx, r.pipe)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return errors.New("the command was interrupted while nothing was reading its output")
	}
}

var separators = strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\0`, "\x00", `\\`, `\`)

func (r *receiver) print(d *client.Delivery, first bool) error {
	switch {
	case r.raw:
		_, err := r.stdout.Write(append(d.Payload, separators.Replace(r.separator)...))
		return exit.OutputError(err)
	case r.json:
		stableID, _ := d.StableID() // A node always sends one.
		return term.PrintJSON(r.stdout, deliveryJSON{
			ID: d.ID, Retries: d.Retries, CreatedAt: term.Instant(d.CreatedAt, ""), Lease: d.Lease, LeaseExpiresAt: term.Instant(d.LeaseExpiresAt, ""),
			Traceparent: d.Traceparent, StableID: stableID, FirstID: d.FirstID, FirstCreatedAt: term.Instant(d.FirstCreatedAt, ""),
		}.with(d.Metadata, d.Payload))
	case !first:
		fmt.Fprintln(r.stdout)
	}
	rows := timed([][]string{{"Message", d.ID}, {"Retries", count(d.Retries)}}, "Created", d.CreatedAt)
	if !r.ack {
		rows = append(rows, []string{"Lease", d.Lease}, []string{"Lease ends", term.Instant(d.LeaseExpiresAt, "never")})
	}
	return printDelivery(r.stdout, rows, d.Traceparent, d.Metadata, d.Payload)
}
