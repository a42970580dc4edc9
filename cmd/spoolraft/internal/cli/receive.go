package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/imports"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

const (
	maxWait = 60 * time.Second

	// followFor is how long recv --follow tries to reach the cluster.
	followFor = 365 * 24 * time.Hour
	// repeatFor is how long a command retries a request that is safe to repeat.
	repeatFor = 10 * time.Second
	// emptyPause is how long "recv --follow --wait 0" pauses after an empty receive.
	emptyPause = 250 * time.Millisecond
	// batchItems is the most messages that one request carries.
	batchItems = 1000
	// releaseFor is how long a command that is ending tries to release its messages.
	releaseFor = 3 * time.Second
)

// hurried returns a client with short timeouts, so that it can release messages within releaseFor even if
// one node hangs.
func hurried(api *client.Client) *client.Client {
	return api.WithRetries(releaseFor, releaseFor/3, nil)
}

// receiver carries out the recv command.
type receiver struct {
	remote
	wait, leaseFor        term.Seconds
	count, perGroup       int
	ack, raw, follow      bool
	separator, receiveKey string

	queue          string
	stdout, stderr io.Writer
	first          *client.Client // the client for each new receive; it does not retry unless --follow is set
	patient        *client.Client // a client that always retries; used to ack or release messages, and to repeat a receive whose response was lost
	toFile         bool           // whether the output is a file, which neither stalls nor drops what it has taken, as a pipe can
	pipe           *os.File       // the output, if it is a pipe from which a message must be read before its ack
	printed        int
	grouped        bool // whether any printed message belongs to an ordered group
}

func recvCommand() *cobra.Command {
	r := receiver{wait: term.Seconds(20 * time.Second)}
	c := &cobra.Command{
		Use:        "recv QUEUE",
		Short:      "Receive messages",
		GroupID:    groupMessages,
		SuggestFor: []string{"consume", "subscribe", "pop", "pull", "get", "dequeue"},
		Long: `Lease the next message and print it. Settle it before its lease expires, or the queue
delivers it again. If a response is lost, the command retries and gets the same lease.
If it is interrupted or cannot print a message, it releases that message.

--ack acknowledges a message once it is printed and, if the output is a pipe, has been read
from it. To acknowledge a message only after it has been processed, use "spoolraft work".
If the output is a file, the command takes up to 1,000 messages at a time. If it is killed,
that many can be delivered again.

The command waits for the queue's rate limit, for up to --wait. An ordered group delivers
no more than --per-group messages until those are settled.

Exits with code 3 if no message arrived. With --follow, it continues until it is
interrupted, and waits for a cluster that is unreachable.

` + exitCodesHelp,
		Example: `  spoolraft recv jobs
  spoolraft recv jobs --ack --raw --wait 5 > payload
  spoolraft recv jobs --ack --raw --separator '\n' --follow >> jobs.log
  spoolraft recv jobs --count 100 --per-group 10 --lease 10m --json
  lease=$(spoolraft recv jobs --json | jq -r .lease) && spoolraft ack "$lease"`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	f.VarP(&r.wait, "wait", "w", "how long to wait for a message (long polling), up to 60s")
	f.Var(&r.leaseFor, flagLeaseFor, "length of the lease, also called the visibility timeout (default: the queue's)")
	f.IntVarP(&r.count, "count", "n", 1, "number of messages to receive; the command ends early if none arrives within --wait")
	f.IntVar(&r.perGroup, "per-group", 1, "number of consecutive messages of an ordered group to lease at once; process them in order")
	f.StringVar(&r.receiveKey, "receive-key", "", "make one request, which returns the same leases if you repeat the command with this key; use a random value")
	f.BoolVar(&r.ack, "ack", false, "acknowledge each message once it is printed, and has left any pipe")
	f.BoolVar(&r.raw, "raw", false, "print only the payload, byte for byte; requires --ack")
	f.BoolVarP(&r.follow, "follow", "f", false, "keep receiving until interrupted")
	f.StringVar(&r.separator, "separator", "", `with --raw, text to print after each payload; accepts \n, \t and \0`)
	c.PreRun = func(c *cobra.Command, _ []string) {
		r.repeatable = true
		if r.follow {
			r.retry(followFor, c.ErrOrStderr())
		}
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if err := cmp.Or(r.check(c), checkLease(c, r.leaseFor)); err != nil {
			return err
		}
		r.queue, r.stdout, r.stderr, r.first, r.patient = args[0], c.OutOrStdout(), c.ErrOrStderr(), api, api
		r.toFile = term.IsFile(r.stdout)
		if r.ack && (term.IsPipe(r.stdout) || term.IsSocket(r.stdout)) {
			r.pipe, _ = r.stdout.(*os.File)
		}
		if !r.follow {
			r.retry(repeatFor, r.stderr)
			r.patient = api.WithRetries(r.retryFor, time.Duration(r.timeout), r.onRetry)
		}
		return r.run(c.Context())
	})
}

func (r *receiver) check(c *cobra.Command) error {
	switch {
	case time.Duration(r.wait) > maxWait:
		return exit.Usagef("--wait must be at most 60s")
	case r.count < 1:
		return exit.Usagef("--count must be at least 1")
	case r.perGroup < 1 || r.perGroup > batchItems:
		return exit.Usagef("--per-group must be 1 to 1000")
	case r.perGroup > r.count && !r.follow:
		return exit.Usagef("--per-group must not exceed --count, which limits the total")
	case r.raw && (r.json || !r.ack):
		return exit.Usagef("--raw prints no lease, so it requires --ack and cannot be combined with --json")
	case r.separator != "" && !r.raw:
		return exit.Usagef("--separator is only for --raw")
	case r.follow && c.Flags().Changed("count"):
		return exit.Usagef("use --count or --follow, not both")
	case r.receiveKey != "" && (r.follow || r.count > batchItems):
		return exit.Usagef("--receive-key identifies one request, so it excludes --follow and a --count above 1000")
	case !imports.FitsHeader(r.receiveKey):
		return exit.Usagef("--receive-key must be 1 to 256 printable ASCII characters, without a space at either end")
	}
	return nil
}

// run receives messages until it has enough or is interrupted. After a first signal, run stops waiting for
// messages, and may spend up to exit.StopGrace finishing the current message. After a second signal, it may
// spend only one second releasing that message.
func (r *receiver) run(ctx context.Context) error {
	forced, force := context.WithCancel(context.Background())
	defer force()
	ended, end := context.WithCancel(context.Background())
	defer end()
	ctx, stop := exit.UntilSignalThen(ctx, func() {
		force()
		sleep.For(ended, time.Second)
	})
	defer stop()
	finishing, cancel := exit.Outlive(ctx, exit.StopGrace)
	defer cancel()
	context.AfterFunc(forced, cancel)

	for ctx.Err() == nil && (r.follow || r.printed < r.count) {
		deliveries, err := r.next(ctx)
		if err != nil {
			return exit.AfterSome(err, r.printed, "messages received")
		}
		r.warnOfSQSFields(r.stderr)
		if err := r.handle(ctx, finishing, deliveries); err != nil {
			return err
		}
		if r.receiveKey != "" || len(deliveries) == 0 && !r.follow {
			break
		}
		if len(deliveries) == 0 && r.wait == 0 {
			sleep.For(ctx, emptyPause)
		}
	}
	if ctx.Err() != nil && !r.follow {
		return context.Cause(ctx)
	}
	if r.count > 1 && r.printed < r.count {
		r.noteLeftOut(ctx)
	}
	if r.printed == 0 {
		return errNothing
	}
	return nil
}

// next makes one receive. It returns no messages and no error if ctx ends first.
func (r *receiver) next(ctx context.Context) ([]*client.Delivery, error) {
	key := cmp.Or(r.receiveKey, rand.Text())
	deliveries, err := r.request(ctx, r.first, key)
	var lost error // the error of an attempt that may have leased messages
	if errors.Is(err, client.Unknown) {
		if lost = err; ctx.Err() == nil && !r.follow {
			term.Notef(r.stderr, "retrying: %s", term.OneLine(err))
			deliveries, err = r.request(ctx, r.patient, key)
		}
	}
	switch {
	case err == nil:
		return deliveries, nil
	case errors.Is(err, client.ReceiveKeySpent) && r.receiveKey == "": // The leases of this receive expired during its retries, so start a new receive.
		return r.next(ctx)
	case errors.Is(err, client.ReceiveKeySpent):
		return nil, err
	case ctx.Err() != nil:
		if lost != nil {
			r.abandon(key)
		}
		return nil, nil
	case lost == nil:
		return nil, err
	case r.receiveKey != "":
		return nil, advise(lost, "Messages may be leased. Repeat the command with the same --receive-key to get them.")
	}
	r.abandon(key)
	return nil, advise(lost, "No message was printed for this request, and none is lost.")
}

// request makes a receive request. If it is rate limited, it retries as long as --wait allows.
func (r *receiver) request(ctx context.Context, api *client.Client, key string) ([]*client.Delivery, error) {
	wait := time.Duration(r.wait)
	for end := time.Now().Add(wait); ; wait = max(time.Until(end), 0) {
		deliveries, err := r.requestOnce(ctx, api, key, wait)
		e, failed := errors.AsType[*client.Error](err)
		if !failed || e.Kind != client.RateLimited || e.Outcome == client.Unknown || e.RetryAfter == 0 || e.RetryAfter > time.Until(end) {
			return deliveries, err
		}
		if !sleep.For(ctx, e.RetryAfter) {
			return nil, err
		}
	}
}

// wanted returns the most messages that the next receive may get.
func (r *receiver) wanted() int {
	if r.follow {
		return batchItems
	}
	return min(r.count-r.printed, batchItems)
}

func (r *receiver) requestOnce(ctx context.Context, api *client.Client, key string, wait time.Duration) ([]*client.Delivery, error) {
	o := client.ReceiveOptions{Wait: wait, LeaseFor: time.Duration(r.leaseFor), PerGroup: r.perGroup, Key: key}
	// Receive a single message unless the flags require a batch. The leases of a batch could expire while a
	// slow reader consumes the output.
	size := 1
	switch {
	case r.follow:
		size = r.perGroup
	case r.perGroup > 1 || r.receiveKey != "":
		size = r.wanted()
	}
	if r.toFile {
		o.Ahead = r.wanted() - size
	}
	if size+o.Ahead > 1 {
		return api.ReceiveBatchWith(ctx, r.queue, size, o)
	}
	o.PerGroup = 0
	d, err := api.ReceiveWith(ctx, r.queue, o)
	if d == nil {
		return nil, err
	}
	return []*client.Delivery{d}, err
}

// release returns messages to their places in the queue without counting a retry.
func (r *receiver) release(deliveries []*client.Delivery) {
	if len(deliveries) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseFor)
	defer cancel()
	if _, err := hurried(r.patient).SettleBatch(ctx, settlementsOf(deliveries, client.OpRelease)); err != nil {
		term.Notef(r.stderr, "could not release the unprinted messages, so they return to the queue when their leases expire: %s", term.OneLine(err))
	}
}

// abandon releases any messages that a receive leased although its response never arrived. The argument is
// the key that was sent with that receive to identify it to the server.
func (r *receiver) abandon(key string) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseFor)
	defer cancel()
	if err := hurried(r.patient).AbandonReceive(ctx, r.queue, key); err != nil {
		term.Notef(r.stderr, "the last request may have leased messages, which return to the queue when their leases expire: %s", term.OneLine(err))
	}
}
