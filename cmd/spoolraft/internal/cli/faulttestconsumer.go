package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
)

func faultsTestConsumerCommand() *cobra.Command {
	var test faulttest.Consumer
	shared := faultTestFlags{options: &test.Options, role: "consumer", cases: faulttest.ConsumerCases()}
	c := &cobra.Command{
		Use:   "test-consumer --sent FILE --effects COMMAND -- CONSUMER [ARG...]",
		Short: "Test whether a consumer has each effect once",
		Long: `Test whether a consumer has each effect once. This starts a temporary three-node cluster,
sends the lines of FILE, and runs CONSUMER. It delivers messages again and to two processes
at once, kills and stops the consumer, and takes the quorum away. Each case reports what was
lost or repeated, the mistake that this shows, and its remedy.

FILE needs at least 20 different lines, and 100 are better. The effects command prints one
line for each effect, such as a charge: the message's line, or a part that only it has.
The effects are real, so give the consumer a test database.

CONSUMER must keep running. Its environment says where to receive:

  SPOOLER_API           the addresses of all nodes, separated by commas
  SPOOLER_KEY           the API key
  SPOOLER_SPOOL         the spool
  SPOOLER_QUEUE         the queue
  SQS_QUEUE_URL         the queue for an SQS consumer; the AWS_ variables are set too
  SPOOLER_TEST_PROCESS  0, or 1 for the second of two processes

The commands of --effects, --reset and --producer get the test's cluster in the same way.
The first two keep your AWS credentials, profile and region.

The exit code is 0 if every case that applies has passed, and 1 otherwise.`,
		Example: `  spoolraft faults test-consumer --sent orders.txt --effects 'cat charges.txt' -- ./worker
  spoolraft faults test-consumer --sent orders.txt --effects ./list-charges --reset ./empty-tables --case kill -- ./worker`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, argv []string) error {
			switch {
			case blank(test.Effects):
				return exit.Usagef("--effects is required before the consumer: it is a shell command that prints one line for each effect")
			case test.Decode != "" && test.Producer == "":
				return exit.Usagef("--decode reads the payloads of --producer, which is missing")
			case test.KillFor < time.Second:
				return exit.Usagef("--kill-for must be at least 1s")
			case test.HangAfter < time.Second:
				return exit.Usagef("--hang-after must be at least 1s")
			}
			if err := shared.complete(c, argv); err != nil {
				return err
			}
			if err := test.CheckLines(); err != nil {
				return exit.Usagef("%v", err)
			}
			return shared.runTest(c, test.NewReport(), func(ctx, _ context.Context) error { return test.Run(ctx) })
		},
	}
	f := c.Flags()
	shared.register(f)
	f.StringVar(&test.Effects, "effects", "", "shell `command` that prints one line for each effect")
	f.StringVar(&test.Reset, "reset", "", "shell `command` that runs first, and removes the effects of earlier tests and the consumer's records of them")
	f.StringVar(&test.Producer, "producer", "", "shell `command` that sends the lines, as for faults test (default: each line is a payload)")
	f.DurationVar(&test.KillFor, "kill-for", 40*time.Second, "how long the case kill makes attempts, each of which uses one line")
	f.DurationVar(&test.HangAfter, "hang-after", time.Minute, "longest time that the consumer may take to start and finish a message")
	return c
}
