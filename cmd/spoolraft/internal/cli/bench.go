package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/bench"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// benchFlags holds the flags of the bench command.
type benchFlags struct {
	config    bench.Config
	remote    remote
	timeout   term.Seconds
	fresh     int
	publish   bool
	jsonBatch bool
	json      bool
	report    string
}

// defaultWaitRate is the default number of messages per second in the wait mode.
const defaultWaitRate = 100

func benchCommand() *cobra.Command {
	f := benchFlags{timeout: term.Seconds(10 * time.Second)}
	c := &cobra.Command{
		Use:     "bench send|send-batch|cycle|wait",
		Short:   "Measure a running cluster under load",
		GroupID: groupServer,
		Long: `Measure a running cluster under load.

  send        send a message
  send-batch  send --batch messages in one request
  cycle       send a message, receive one and acknowledge it
  wait        keep --clients in long polls while --rate messages per second are sent

Without --rate, each client sends its next request as soon as it has a response (a closed
loop), which measures maximum throughput. With --rate, operations are scheduled at a fixed
rate (an open loop), which measures the latency that users see. Latency then counts from
the scheduled time, so a stall counts against every operation that it delayed.

The command creates its own queues and deletes them afterwards. It touches no others.

` + exitCodesHelp,
		Example: `  spoolraft dev --nodes 3 &
  spoolraft bench send --nodes http://127.0.0.1:8080,http://127.0.0.1:8081,http://127.0.0.1:8082
  spoolraft bench cycle --nodes http://127.0.0.1:8080 --groups 1000
  spoolraft bench send --nodes http://127.0.0.1:8080 --publish --new-queues 10
  spoolraft bench cycle --nodes http://127.0.0.1:8080 --clients 16 --rate 500 --report cycle.html`,
		ValidArgs: []string{"send", "send-batch", "cycle", "wait"},
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Usagef("give one mode: send, send-batch, cycle or wait")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			f.config.Mode = bench.Mode(args[0])
			return f.run(c)
		},
	}
	flags := c.Flags()
	flags.StringSliceVar(&f.config.Nodes, "nodes", nil, "API addresses, separated by commas; clients are spread over them")
	flags.StringVar(&f.remote.key, "key", "", "API key; prefer SPOOLER_KEY, which does not show in the process list")
	flags.StringVar(&f.remote.context, "context", "", "saved context to measure instead of --nodes")
	flags.StringVar(&f.remote.spool, "spool", "default", spoolUsage)
	flags.IntVar(&f.fresh, "new-queues", 1, "number of queues to create; clients are spread over them")
	flags.IntVar(&f.config.Clients, "clients", 64, "number of concurrent connections")
	flags.Float64Var(&f.config.RatePerSecond, "rate", 0, "operations per second (default: a closed loop, or 100 for wait)")
	flags.DurationVar(&f.config.Duration, "duration", 10*time.Second, "how long to measure")
	flags.DurationVar(&f.config.Warmup, "warmup", 2*time.Second, "how long to run before measuring")
	flags.IntVar(&f.config.SizeBytes, "size", 256, "payload size in bytes")
	flags.BoolVar(&f.config.Keyed, "keyed", true, "send each message with a unique deduplication key")
	flags.IntVar(&f.config.Groups, "groups", 0, "number of ordered groups to send to; use more than --clients to measure throughput (0: ungrouped messages)")
	flags.IntVar(&f.config.Tenants, "tenants", 0, "number of tenants to spread the messages over (0: none)")
	flags.BoolVar(&f.publish, "publish", false, "with send or send-batch, publish each message to all queues through a temporary topic")
	flags.IntVar(&f.config.Batch, "batch", 100, "messages per send-batch request")
	flags.BoolVar(&f.jsonBatch, "json-batch", false, "send batches in JSON instead of the binary format")
	flags.Var(&f.timeout, "timeout", "timeout for one request, not counting a long poll")
	flags.BoolVar(&f.json, "json", false, "print JSON")
	flags.StringVar(&f.report, "report", "", "write an HTML report with charts to this file")
	return c
}

// complete applies defaults and environment variables, and rejects invalid flags.
func (f *benchFlags) complete(c *cobra.Command) error {
	r := &f.remote
	switch r.api = strings.Join(f.config.Nodes, ","); {
	case r.api == "" && r.context == "": // Do not fall back to the current context, whose cluster may not be meant for load tests.
		return exit.Usagef("no nodes to measure: pass --context, or start some with spoolraft dev --nodes 3, then pass " +
			"--nodes http://127.0.0.1:8080,http://127.0.0.1:8081,http://127.0.0.1:8082")
	case r.api != "" && r.context != "":
		return exit.Usagef("use --context or --nodes, not both")
	}
	if err := r.settle(c.Flags()); err != nil {
		return err
	}
	f.config.Nodes, f.config.Key, f.config.Spool = r.addresses(), r.key, r.spool
	if trusting := r.answer.trusting; trusting != nil {
		f.config.Roots = trusting.roots
	}
	if f.config.Key == "" {
		return exit.Usagef("no API key: set SPOOLER_KEY or --key (spoolraft dev accepts any key)")
	}
	if f.config.Mode == bench.ModeWait && !c.Flags().Changed("rate") {
		f.config.RatePerSecond = defaultWaitRate
	}
	if f.fresh < 1 || f.fresh > maxNewQueues {
		return exit.Usagef("--new-queues must be 1 to %d", maxNewQueues)
	}
	if f.jsonBatch && f.config.Mode != bench.ModeSendBatch {
		return exit.Usagef("--json-batch is for send-batch")
	}
	f.config.JSON, f.config.Timeout = f.jsonBatch, time.Duration(f.timeout)
	return checkOutputFile("report", f.report)
}

const maxNewQueues = 100

func (f *benchFlags) run(c *cobra.Command) error {
	if err := f.complete(c); err != nil {
		return err
	}
	// After a signal, let the operations in progress finish, so that no message stays leased.
	stopping, stop := exit.UntilSignal(c.Context())
	defer stop()
	ctx, cancel := exit.Outlive(stopping, exit.StopGrace)
	defer cancel()
	f.config.Stop = stopping.Done()
	remove, err := f.prepare(c)
	defer remove()
	if err != nil {
		return err
	}
	if term.IsTerminal(c.ErrOrStderr()) {
		f.config.Progress = func(p bench.Progress) { fmt.Fprint(c.ErrOrStderr(), term.EraseLine, progressText(p)) }
	}
	result, err := bench.Run(ctx, f.config)
	if f.config.Progress != nil {
		fmt.Fprint(c.ErrOrStderr(), term.EraseLine)
	}
	if err != nil {
		return exit.UsageError{Text: err.Error()}
	}
	if stopping.Err() != nil {
		return exit.Partly(context.Cause(stopping), "the benchmark did not finish")
	}
	return f.print(c, result)
}

func (f *benchFlags) print(c *cobra.Command, result *bench.Result) error {
	if f.report != "" {
		if err := writeFile(f.report, result.WritePage); err != nil {
			return exit.Partly(err, "the benchmark ran, but its report could not be written")
		}
	}
	var err error
	if f.json {
		err = term.PrintJSON(c.OutOrStdout(), result)
	} else {
		err = exit.OutputError(result.WriteText(c.OutOrStdout()))
	}
	if err == nil && result.Operations == 0 {
		return exit.Failure{Err: fmt.Errorf("no operation succeeded, so nothing was measured")}
	}
	return err
}

// These are the settings of the queues that bench creates. The retention is short, so that the messages
// expire within an hour if bench is killed before it deletes the queues.
var (
	benchWindowSeconds    = 300
	benchRetentionSeconds = 3600
)

// prepare creates the queues and the topic that the run needs. It returns a function that deletes them.
// The caller must call that function even if prepare returns an error.
func (f *benchFlags) prepare(c *cobra.Command) (remove func(), err error) {
	prefix := "bench-" + strconv.FormatUint(rand.Uint64(), 36)
	for i := range f.fresh {
		f.config.Queues = append(f.config.Queues, prefix+"-"+strconv.Itoa(i+1))
	}
	if f.publish {
		f.config.Topic = prefix
	}
	api, err := client.New(client.Config{Nodes: f.config.Nodes, Key: f.config.Key, Spool: f.config.Spool, Timeout: time.Duration(f.timeout), RetryFor: -1, Transport: &f.remote.answer})
	if err = cmp.Or(f.config.Check(), err); err != nil {
		return func() {}, exit.UsageError{Text: err.Error()}
	}
	var deletions []func()
	remove = func() {
		for _, run := range slices.Backward(deletions) {
			run()
		}
	}
	deleteLater := func(kind, name string, del func(ctx context.Context, name, uid string) error) {
		deletions = append(deletions, func() {
			if err := del(context.WithoutCancel(c.Context()), name, ""); err != nil { // Delete it even after an interrupt.
				term.Notef(c.ErrOrStderr(), "the %s %s was not removed: %s", kind, name, term.OneLine(err))
			}
		})
	}
	for _, name := range f.config.Queues {
		settings := client.Settings{DedupWindowSeconds: &benchWindowSeconds, RetentionSeconds: &benchRetentionSeconds}
		if _, err := api.CreateQueue(c.Context(), name, settings); err != nil {
			return remove, err
		}
		deleteLater("queue", name, api.DeleteQueue)
	}
	if !f.publish {
		return remove, nil
	}
	if _, err := api.CreateTopic(c.Context(), f.config.Topic, client.TopicSettings{DedupWindowSeconds: &benchWindowSeconds}); err != nil {
		return remove, err
	}
	deleteLater("topic", f.config.Topic, api.DeleteTopic)
	for _, queue := range f.config.Queues {
		if _, err := api.Subscribe(c.Context(), f.config.Topic, queue, client.SubscribeOptions{}); err != nil {
			return remove, err
		}
	}
	return remove, nil
}

func progressText(p bench.Progress) string {
	at := fmt.Sprintf("%.0f of %.0f s", p.Elapsed.Seconds(), p.Total.Seconds())
	if p.WarmingUp {
		return at + "  warming up"
	}
	return fmt.Sprintf("%s  %.0f messages/s  p50 %.2f ms  p99 %.2f ms  failures %d", at, p.MessagesPerSecond, p.P50Ms, p.P99Ms, p.Failures)
}

func writeFile(name string, write func(io.Writer) error) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	if err := write(file); err != nil {
		file.Close()
		return err
	}
	return file.Close()
}
