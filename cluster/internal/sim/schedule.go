package sim

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// maxMachines is the size of the largest cluster. The machines are called n1 to n5.
const maxMachines = 5

// Schedule describes a run. Its text has the setup in the first line and then one step per line:
//
//	cluster -voters 3 -link 1ms
//	await ack follower  # comment
//	power all
//	start others
//	wait 5s
//	check
type Schedule struct {
	Setup
	Steps []Step
}

// Setup describes the cluster and its workload.
type Setup struct {
	Seed          uint64        // decides the delays, the workload, and which node is "any" or a "follower"
	Voters        int           // the number of voters at the start
	Link          time.Duration // the minimum network latency; the maximum is twice that
	Fsync         time.Duration // the average duration of an fsync
	Producers     int
	Consumers     int
	Publishers    int           // the number of clients that publish to a topic while another client changes its subscriptions
	Mirrors       int           // the number of further queues that get each message of the producers, through a topic
	TenantWorkers int           // the number of clients that send and receive in a queue with a lease limit per tenant
	Explorers     int           // the number of clients that use every operation and option
	Results       bool          // The producers' queues keep results, for which a further client waits.
	TinyWork      int           // see [worklimit.Tiny]
	Burst         int           // the bytes that the step "burst" sends at once
	Mbit          int           // the bandwidth of each link in Mbit/s; 0 means no limit
	TLS           bool          // Each dial takes another round trip.
	Think         time.Duration // the longest pause between two requests of a client
	Payload       int           // the largest payload size, in bytes
	Spill         int64         // how many bytes of payloads a node keeps in memory; 0 means all
	Bolt          bool          // The log is in Bolt instead of the WAL.
	Rebuild       string        // how the cluster is rebuilt before the final audit: "recover", "restore" or "" for not at all
	FreeMiB       uint64        // the free space of each disk; below 2,048, a leader is too short of space to keep old log entries for a node that is down
}

// flags sets the fields of s to their defaults, and returns a flag set that writes to those fields.
func (s *Setup) flags() *flag.FlagSet {
	f := flag.NewFlagSet("cluster", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Uint64Var(&s.Seed, "seed", 1, "")
	f.IntVar(&s.Voters, "voters", 3, "")
	f.DurationVar(&s.Link, "link", time.Millisecond, "")
	f.DurationVar(&s.Fsync, "fsync", 2*time.Millisecond, "")
	f.IntVar(&s.Producers, "producers", 2, "")
	f.IntVar(&s.Consumers, "consumers", 1, "")
	f.IntVar(&s.Publishers, "publishers", 0, "")
	f.IntVar(&s.Mirrors, "mirrors", 0, "")
	f.IntVar(&s.TenantWorkers, "tenant-workers", 0, "")
	f.IntVar(&s.Explorers, "explorers", 0, "")
	f.BoolVar(&s.Results, "results", false, "")
	f.IntVar(&s.TinyWork, "tiny-work", 0, "")
	f.IntVar(&s.Burst, "burst", 2<<20, "")
	f.IntVar(&s.Mbit, "mbit", 0, "")
	f.BoolVar(&s.TLS, "tls", false, "")
	f.DurationVar(&s.Think, "think", 200*time.Millisecond, "")
	f.IntVar(&s.Payload, "payload", 200, "")
	f.Int64Var(&s.Spill, "spill", 0, "")
	f.Uint64Var(&s.FreeMiB, "free-mib", 1<<20, "")
	f.BoolVar(&s.Bolt, "bolt", false, "")
	f.StringVar(&s.Rebuild, "rebuild", "", "")
	return f
}

// Step is one line of a schedule.
type Step struct {
	Verb     string
	Event    event
	Targets  []string
	Duration time.Duration
}

func (s Step) String() string {
	words := []string{s.Verb}
	if s.Event != "" {
		words = append(words, string(s.Event))
	}
	words = append(words, s.Targets...)
	if s.Duration != 0 {
		words = append(words, s.Duration.String())
	}
	return strings.Join(words, " ")
}

// String returns the text that [Parse] reads.
func (s Schedule) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster -seed %d -voters %d -link %v -fsync %v -producers %d -consumers %d -publishers %d -tenant-workers %d -think %v -payload %d -spill %d -free-mib %d -bolt=%v",
		s.Seed, s.Voters, s.Link, s.Fsync, s.Producers, s.Consumers, s.Publishers, s.TenantWorkers, s.Think, s.Payload, s.Spill, s.FreeMiB, s.Bolt)
	fmt.Fprintf(&b, " -mirrors %d -explorers %d -tiny-work %d -burst %d -mbit %d -tls=%v -results=%v -rebuild=%s\n",
		s.Mirrors, s.Explorers, s.TinyWork, s.Burst, s.Mbit, s.TLS, s.Results, s.Rebuild)
	for _, step := range s.Steps {
		fmt.Fprintln(&b, step)
	}
	return b.String()
}

// Parse reads the text of a schedule.
func Parse(text string) (s Schedule, err error) {
	for n, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch words := strings.Fields(line); {
		case len(words) == 0:
		case s.Voters == 0:
			s.Setup, err = parseSetup(words)
		default:
			var step Step
			step, err = parseStep(words)
			s.Steps = append(s.Steps, step)
		}
		if err != nil {
			return s, fmt.Errorf("line %d: %w", n+1, err)
		}
	}
	if s.Voters == 0 {
		return s, errors.New("the schedule is empty")
	}
	return s, nil
}

func parseSetup(words []string) (s Setup, err error) {
	if words[0] != "cluster" {
		return s, errors.New(`a schedule must begin with "cluster"`)
	}
	f := s.flags()
	switch err := f.Parse(words[1:]); {
	case err != nil:
		return s, err
	case f.NArg() > 0:
		return s, fmt.Errorf("%q is not a flag", f.Arg(0))
	case s.Voters < 1 || s.Voters > maxMachines:
		return s, fmt.Errorf("-voters must be 1 to %d", maxMachines)
	case s.Link <= 0 || s.Fsync <= 0 || s.Think <= 0 || s.Payload <= 0:
		return s, errors.New("-link, -fsync, -think and -payload must be positive")
	case s.Rebuild != "" && s.Rebuild != byRecovery && s.Rebuild != byRestore:
		return s, errors.New("-rebuild must be recover or restore")
	}
	return s, nil
}

func parseStep(words []string) (Step, error) {
	s := Step{Verb: words[0]}
	v, ok := verbs[s.Verb]
	if !ok {
		return s, fmt.Errorf("there is no step %q", s.Verb)
	}
	usage := fmt.Errorf("write: %s %s", s.Verb, v.arguments)
	words = words[1:]
	for _, kind := range strings.Fields(v.arguments) {
		if len(words) == 0 {
			if kind == "[DURATION]" {
				break
			}
			return s, usage
		}
		switch kind {
		case "EVENT":
			s.Event = event(words[0])
			ok = slices.Contains(events, s.Event)
		case "NODES":
			s.Targets = append(s.Targets, words[0])
			ok = validTarget(words[0])
		default:
			var err error
			s.Duration, err = time.ParseDuration(words[0])
			ok = err == nil
		}
		if !ok {
			return s, fmt.Errorf("%q is not valid here; %w", words[0], usage)
		}
		words = words[1:]
	}
	if len(words) > 0 {
		return s, usage
	}
	return s, nil
}
