package faulttest

import (
	"fmt"
	"io"
	"slices"
	"time"
)

// Options are what both tests need.
type Options struct {
	Command   []string // the user's program
	Lines     []string
	Cases     []string // the names of the cases to run
	Decode    string   // a shell command that turns a payload into text; may be empty
	Seed      uint32
	FIFO      bool
	HangAfter time.Duration // how long the program may make no progress
	Outage    time.Duration // the length of a lasting fault

	Output io.Writer // receives what the program prints; nil discards that
	Warn   func(text string)
	Report func(Result) error // is called for each finished case, in the order of the cases
}

func (o *Options) selects(name string) bool { return slices.Contains(o.Cases, name) }

// queueName returns the name of a queue or topic. It is the same in each run with one seed, because the random
// choices of a fault rule depend on it.
func (o *Options) queueName(purpose string) string {
	name := fmt.Sprintf("faults-test-%s-%d", purpose, o.Seed)
	if o.FIFO {
		name += ":fifo"
	}
	return name
}
