package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

const maxWait = 60 * time.Second

type recvFlags struct {
	remote
	wait  seconds
	count int
	ack   bool
	raw   bool

	follow    bool
	separator string
}

func recvCommand() *cobra.Command {
	r := recvFlags{wait: seconds(20 * time.Second)}
	c := &cobra.Command{
		Use:        "recv QUEUE",
		Short:      "Receive messages",
		GroupID:    groupMessages,
		SuggestFor: []string{"receive", "consume", "subscribe", "pop", "pull", "get", "dequeue"},
		Long: `Receive messages: lease the oldest visible one and print it. Settle it with its
lease before that ends, or the queue delivers it again. With --ack a message is
acknowledged as soon as it is printed.

Ends with code 3 where nothing came. With --follow it goes on until it is interrupted,
and waits for a cluster that can't be reached.

` + exitCodesHelp,
		Example: `  spoolraft recv jobs
  spoolraft recv jobs --ack --raw --wait 5 > payload
  spoolraft recv jobs --ack --raw --separator '\n' --follow >> jobs.log
  lease=$(spoolraft recv jobs --json | jq -r .lease) && spoolraft ack "$lease"`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	f.Var(&r.wait, "wait", "how long to wait for a message, up to 60s")
	f.IntVar(&r.count, "count", 1, "how many to receive; ends early when none comes within the wait")
	f.BoolVar(&r.ack, "ack", false, "acknowledge each message once it is printed")
	f.BoolVar(&r.raw, "raw", false, "print the payload alone, byte for byte; needs --ack")
	f.BoolVar(&r.follow, "follow", false, "go on until interrupted, instead of --count")
	f.StringVar(&r.separator, "separator", "", `print this after each payload of --raw; \n, \t and \0 are understood`)
	c.PreRun = func(c *cobra.Command, _ []string) {
		if r.follow {
			r.retryFor = followFor
			r.onRetry = func(e *client.Error) { fmt.Fprintf(c.ErrOrStderr(), "spoolraft: trying again: %s\n", oneLine(e)) }
		}
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		switch {
		case time.Duration(r.wait) > maxWait:
			return usagef("--wait must be at most 60s")
		case r.count < 1:
			return usagef("--count must be at least 1")
		case r.raw && (r.json || !r.ack):
			return usagef("--raw prints no lease, so it needs --ack and goes without --json")
		case r.separator != "" && !r.raw:
			return usagef("--separator is for --raw")
		case r.follow && c.Flags().Changed("count"):
			return usagef("give --count or --follow, not both")
		}
		return r.receive(c, api, args[0])
	})
}

// followFor is how long a receive that goes on tries to reach the cluster.
const followFor = 365 * 24 * time.Hour

var separators = strings.NewReplacer(`\n`, "\n", `\t`, "\t", `\0`, "\x00", `\\`, `\`)

func (r *recvFlags) receive(c *cobra.Command, api *client.Client, queue string) error {
	// Only the wait is interrupted: what has come is printed and acknowledged.
	waiting := c.Context()
	if r.follow {
		var stop context.CancelFunc
		waiting, stop = signal.NotifyContext(waiting, os.Interrupt, syscall.SIGTERM)
		defer stop()
	}
	for n := 0; n < r.count || r.follow; {
		d, err := api.Receive(waiting, queue, time.Duration(r.wait))
		switch {
		case waiting.Err() != nil && d == nil && n == 0:
			return errNothing
		case waiting.Err() != nil && d == nil:
			return nil
		case err != nil:
			return advise(err, "A message may be leased to nobody until its lease ends; it is delivered again then.")
		case d == nil && r.follow:
			continue
		case d == nil && n == 0:
			return errNothing
		case d == nil:
			return nil
		}
		// Printed before it is acknowledged: what cannot be printed comes again.
		if err := r.print(c.OutOrStdout(), d, n); err != nil {
			return err
		}
		n++
		if !r.ack {
			continue
		}
		if err := api.Ack(c.Context(), d.Lease); err != nil {
			return advise(err, "The message may be delivered again when its lease ends.")
		}
	}
	return nil
}

func (r *recvFlags) print(w io.Writer, d *client.Delivery, n int) error {
	switch {
	case r.raw:
		_, err := w.Write(append(d.Payload, separators.Replace(r.separator)...))
		return outputError(err)
	case r.json:
		return printJSON(w, deliveryJSON{
			ID: d.ID, Retries: d.Retries, CreatedAt: instant(d.CreatedAt, ""), Lease: d.Lease, LeaseExpiresAt: instant(d.LeaseExpiresAt, ""),
			Traceparent: d.Traceparent,
		}.with(d.Payload))
	}
	if n > 0 {
		fmt.Fprintln(w)
	}
	rows := timed([][]string{{"Message", d.ID}, {"Retries", strconv.Itoa(d.Retries)}}, "Created", d.CreatedAt)
	if !r.ack {
		rows = append(rows, []string{"Lease", d.Lease}, []string{"Lease ends", instant(d.LeaseExpiresAt, "never")})
	}
	return printDelivery(w, rows, d.Traceparent, d.Payload)
}

// timed adds a row for a time that applies.
func timed(rows [][]string, name string, at time.Time) [][]string {
	if at.IsZero() {
		return rows
	}
	return append(rows, []string{name, instant(at, "")})
}

// printDelivery prints what is known of a message, and its payload below.
func printDelivery(w io.Writer, rows [][]string, traceparent string, payload []byte) error {
	if traceparent != "" {
		rows = append(rows, []string{"Traceparent", traceparent})
	}
	if err := table(w, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", shown(w, string(payload)))
	return outputError(err)
}

// deliveryJSON is a message that was received, or looked at.
type deliveryJSON struct {
	ID             string  `json:"id"`
	State          string  `json:"state,omitempty"`
	Retries        int     `json:"retries"`
	CreatedAt      string  `json:"createdAt,omitempty"`
	VisibleAt      string  `json:"visibleAt,omitempty"`
	ExpiresAt      string  `json:"expiresAt,omitempty"`
	Lease          string  `json:"lease,omitempty"`
	LeaseExpiresAt string  `json:"leaseExpiresAt,omitempty"`
	Traceparent    string  `json:"traceparent,omitempty"`
	Payload        *string `json:"payload,omitempty"`       // where it is text
	PayloadBase64  []byte  `json:"payloadBase64,omitempty"` // where it is not
}

func (d deliveryJSON) with(payload []byte) deliveryJSON {
	if utf8.Valid(payload) {
		d.Payload = new(string(payload))
	} else {
		d.PayloadBase64 = payload
	}
	return d
}

// advise adds to an error of unknown outcome what it means here.
func advise(err error, text string) error {
	var e *client.Error
	if !errors.As(err, &e) || e.Outcome != client.Unknown {
		return err
	}
	advised := *e
	advised.Kind = ""
	advised.Message = e.Error() + " " + text
	return &advised
}
