// Command simulate runs the cluster simulator on new seeds, or on a schedule from a file. It exits
// with 1 if a run breaks a rule, and with 2 if it cannot run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/sim"
)

// search is a series of runs with consecutive seeds.
type search struct {
	schedule  func(seed uint64) sim.Schedule
	limit     int // the maximum number of runs; 0 means no limit
	end       time.Time
	keepGoing bool
	out       string

	mu                               sync.Mutex
	next                             uint64
	started, finished, failed, acked int
	simulated, cpu                   time.Duration
	events                           map[string]int
	reached                          map[string]bool
	err                              error
}

func main() {
	sim.Serve()
	s := &search{schedule: sim.Generate, events: map[string]int{}, reached: map[string]bool{}}
	flag.Uint64Var(&s.next, "seed", 1+rand.Uint64N(1e12), "the first seed; the default is random")
	flag.IntVar(&s.limit, "runs", 0, "stop after so many runs")
	duration := flag.Duration("time", 5*time.Minute, "start no run after so long")
	parallel := flag.Int("parallel", runtime.GOMAXPROCS(0), "how many runs to make at once")
	file := flag.String("schedule", "", "repeat the schedule in this file with each seed, instead of generating one")
	flag.BoolVar(&s.keepGoing, "keep-going", false, "continue after a failure, and print only one line for each")
	flag.StringVar(&s.out, "out", "out/simulate", "the directory for the schedule and the log of each failed run")
	source := flag.String("source", "", "the directory of package fsm, to report what no generated run has reached")
	flag.Parse()
	s.end = time.Now().Add(*duration)
	if *file != "" {
		s.err = s.load(*file)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	first := s.next
	var workers sync.WaitGroup
	for range *parallel {
		workers.Go(func() { s.work(ctx) })
	}
	workers.Wait()
	fmt.Printf("%d runs from seed %d, %d failed: %.2f simulated hours in %.1f CPU seconds, %d messages acknowledged, faults on %v\n",
		s.finished, first, s.failed, s.simulated.Hours(), s.cpu.Seconds(), s.acked, s.events)
	if *source != "" && *file == "" && s.err == nil {
		s.reportReach(*source)
	}
	if s.err != nil {
		fmt.Fprintln(os.Stderr, s.err)
		os.Exit(2)
	}
	if s.failed > 0 {
		os.Exit(1)
	}
}

// longSearch is the number of runs that must reach every operation, option and result.
const longSearch = 300

func (s *search) reportReach(source string) {
	var missed []string
	if missed, s.err = sim.Unreached(source, s.reached); len(missed) == 0 {
		return
	}
	fmt.Println("never reached:", missed)
	if s.finished >= longSearch {
		fmt.Println("FAILED: let author.go draw these, or give the reason in reach.go")
		s.failed++
	}
}

func (s *search) load(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	written, err := sim.Parse(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	s.schedule = func(seed uint64) sim.Schedule {
		schedule := written
		schedule.Seed = seed
		return schedule
	}
	return nil
}

func (s *search) work(ctx context.Context) {
	for seed, ok := s.take(); ok; seed, ok = s.take() {
		schedule := s.schedule(seed)
		report, err := sim.Execute(ctx, schedule)
		s.record(schedule, report, err)
	}
}

// take returns the seed for the next simulation run. It reports false if no more runs should start: after
// an error, after a failed run (unless keepGoing is set), or once the limit on runs or time is reached.
func (s *search) take() (seed uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil || s.failed > 0 && !s.keepGoing || s.limit > 0 && s.started == s.limit || time.Now().After(s.end) {
		return 0, false
	}
	s.started++
	s.next++
	return s.next - 1, true
}

func (s *search) record(schedule sim.Schedule, r sim.Report, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.err = err
		return
	}
	s.finished++
	s.simulated, s.cpu, s.acked = s.simulated+r.Simulated, s.cpu+r.CPU, s.acked+r.Acknowledged
	for event, n := range r.Events {
		s.events[event] += n
	}
	for _, name := range r.Reached {
		s.reached[name] = true
	}
	if r.Rule == "" {
		return
	}
	if s.failed++; !s.keepGoing {
		fmt.Print(sim.Describe(schedule, r))
	}
	path := filepath.Join(s.out, fmt.Sprint(schedule.Seed))
	fmt.Printf("FAILED seed=%d rule=%s cpu=%.1fs saved=%s.txt: %s\n", schedule.Seed, r.Rule, s.cpu.Seconds(), path, r.Violation)
	s.err = errors.Join(s.err, os.MkdirAll(s.out, 0o755),
		os.WriteFile(path+".txt", []byte(schedule.String()), 0o644), os.WriteFile(path+".log", []byte(r.Log), 0o644))
}
