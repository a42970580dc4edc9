package cli

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// settingFlags holds the flags for a queue's settings.
type settingFlags struct {
	lease, window, retention term.Seconds
	results                  term.Seconds
	maxRetries, perTenant    int
	rate                     rateFlag
	backoff                  backoffFlag
	deadLetters, coalesce    string
	noDeadLetters, unlimited bool
	deadLetterExpired        bool
}

const (
	flagLease         = "lease-timeout"
	flagRetries       = "max-retries"
	flagWindow        = "dedup-window"
	flagRetention     = "retention"
	flagResults       = "result-retention"
	flagRate          = "recv-rate-limit"
	flagBackoff       = "retry-backoff"
	flagDeadLetters   = "dead-letter-queue"
	flagNoDeadLetters = "no-dead-letter-queue"
	flagUnlimited     = "unlimited-retries"
	flagExpired       = "dead-letter-expired"
	flagPerTenant     = "tenant-concurrency"
	flagCoalesce      = "coalesce"
)

func (s *settingFlags) add(f *pflag.FlagSet) {
	f.Var(&s.lease, flagLease, "how long a received message stays leased, also called the visibility timeout (0: forever)")
	f.IntVar(&s.maxRetries, flagRetries, 0, "number of retries before a message fails")
	f.BoolVar(&s.unlimited, flagUnlimited, false, "ignore --max-retries; --unlimited-retries=false turns this off")
	f.Var(&s.backoff, flagBackoff, "exponential backoff between retries as INITIAL:MAX, such as 1s:5m, or off")
	f.StringVar(&s.deadLetters, flagDeadLetters, "", "existing queue that failed messages move to")
	f.BoolVar(&s.deadLetterExpired, flagExpired, false, "move expired messages to the dead-letter queue, which a first --dead-letter-queue turns on; --dead-letter-expired=false deletes them")
	f.Var(&s.window, flagWindow, "how long a deduplication key is remembered (0: sends with a key are rejected)")
	f.Var(&s.retention, flagRetention, "how long a message is kept before it expires (0: until it is settled)")
	f.Var(&s.results, flagResults, "how long the status and the result of a finished message are kept (0: none are kept)")
	f.Var(&s.rate, flagRate, "maximum delivery rate: 14/s, 600/m, 1000/h, '100/s burst 500', MICROSECONDS:BURST or off")
	f.IntVar(&s.perTenant, flagPerTenant, 0, "maximum number of leased messages of each tenant; messages without a tenant count as one (0: no limit)")
	f.StringVar(&s.coalesce, flagCoalesce, "", "throttle or debounce: a new message replaces the waiting one of its group; fixed at creation, and requires --dead-letter-queue")
}

// given returns the settings whose flags were given.
func (s *settingFlags) given(f *pflag.FlagSet) client.Settings {
	p := client.Settings{
		LeaseTimeoutSeconds: ifChanged(f, flagLease, s.lease.Whole()),
		DedupWindowSeconds:  ifChanged(f, flagWindow, s.window.Whole()),
		RetentionSeconds:    ifChanged(f, flagRetention, s.retention.Whole()),
		MaxRetries:          ifChanged(f, flagRetries, s.maxRetries),
		UnlimitedRetries:    ifChanged(f, flagUnlimited, s.unlimited),
		RecvRateLimit:       ifChanged(f, flagRate, client.RateLimit(s.rate)),
		RetryBackoff:        ifChanged(f, flagBackoff, client.RetryBackoff(s.backoff)),
		DeadLetterQueue:     ifChanged(f, flagDeadLetters, s.deadLetters),
		DeadLetterExpired:   ifChanged(f, flagExpired, s.deadLetterExpired),
		TenantConcurrency:   ifChanged(f, flagPerTenant, s.perTenant),
		Coalesce:            ifChanged(f, flagCoalesce, s.coalesce),

		ResultRetentionSeconds: ifChanged(f, flagResults, s.results.Whole()),
	}
	if s.noDeadLetters {
		p.DeadLetterQueue = new("")
	}
	return p
}

func ifChanged[T any](f *pflag.FlagSet, name string, value T) *T {
	if !f.Changed(name) {
		return nil
	}
	return &value
}

// backoffFlag is the flag for a queue's retry backoff.
type backoffFlag client.RetryBackoff

// Set parses the flag.
func (b *backoffFlag) Set(text string) error {
	if text == "off" {
		*b = backoffFlag{}
		return nil
	}
	var initial, most term.Seconds
	from, to, _ := strings.Cut(text, ":")
	if initial.Set(from) != nil || most.Set(to) != nil || initial == 0 || most < initial {
		return errors.New("must be off, or INITIAL:MAX in whole seconds with 1s <= INITIAL <= MAX, such as 1s:5m")
	}
	*b = backoffFlag{InitialSeconds: initial.Whole(), MaxSeconds: most.Whole()}
	return nil
}

// String returns the backoff in the form that Set accepts, or "" if there is none.
func (b *backoffFlag) String() string {
	if *b == (backoffFlag{}) {
		return ""
	}
	return term.Span(b.InitialSeconds) + ":" + term.Span(b.MaxSeconds)
}

// Type returns the placeholder that help shows for the value.
func (*backoffFlag) Type() string { return "range" }
