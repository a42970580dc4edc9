package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/checker"
	"github.com/spoolraft/spoolraft/jepsen/internal/deploy"
	"github.com/spoolraft/spoolraft/jepsen/internal/fusefs"
	"github.com/spoolraft/spoolraft/jepsen/internal/history"
	"github.com/spoolraft/spoolraft/jepsen/internal/nemesis"
	"github.com/spoolraft/spoolraft/jepsen/internal/report"
	"github.com/spoolraft/spoolraft/jepsen/internal/runner"
	"github.com/spoolraft/spoolraft/jepsen/internal/workload"
	"github.com/spoolraft/spoolraft/test/support/mutant"
)

// options holds the flags of the run command.
type options struct {
	deploy, workload, faults string
	duration, every          time.Duration
	timeout, patience        time.Duration
	linkDelay, fsyncDelay    time.Duration
	rate, concurrency, nodes int
	seed                     uint64
	out, image               string
	binary, older            string
	logStore, serverArgs     string
	plant                    string
	snapshotBytes, messages  int
	backlogMiB               int64
	dropResponses            float64
	journal, keep            bool
}

func parse(args []string, errOut io.Writer) (*options, error) {
	o := &options{}
	f := flag.NewFlagSet("jepsen run", flag.ContinueOnError)
	f.SetOutput(errOut)
	f.StringVar(&o.deploy, "deploy", "process", "where the cluster runs: process, compose, or fake (like process, but ignores --binary and --older)")
	f.StringVar(&o.workload, "workload", workload.KeyedSend, "workload to run; see jepsen list")
	f.StringVar(&o.faults, "faults", "", "comma-separated faults to inject; see jepsen list")
	f.DurationVar(&o.duration, "time", time.Minute, "how long to run the workload and inject faults")
	f.DurationVar(&o.every, "every", 5*time.Second, "mean interval between faults")
	f.DurationVar(&o.timeout, "timeout", 10*time.Second, "timeout of each request")
	f.DurationVar(&o.patience, "patience", time.Minute, "how long the cluster may take to become healthy after the last fault")
	f.IntVar(&o.rate, "rate", 100, "units of work per second across all clients (0: unlimited)")
	f.IntVar(&o.concurrency, "concurrency", 12, "number of clients")
	f.IntVar(&o.messages, "messages", 0, "end the ordered-pipeline workload when this many messages have passed through it (0: end after --time)")
	f.Float64Var(&o.dropResponses, "drop-responses", 0, "share of responses to drop throughout the run, such as 0.2")
	f.DurationVar(&o.linkDelay, "link-delay", 0, "constant one-way latency between nodes, such as 5ms; faults add to it")
	f.DurationVar(&o.fsyncDelay, "fsync-delay", 0, "each fsync takes a random time of up to this, such as 20ms, so that a power loss can interrupt it")
	f.Int64Var(&o.backlogMiB, "backlog-mib", defaultBacklogMiB, "size of the backlog workload's backlog in MiB; the disks grow with it, and each node has 64 MiB of memory")
	f.IntVar(&o.nodes, "nodes", 3, "number of nodes")
	f.Uint64Var(&o.seed, "seed", 0, "seed for all random choices (0: choose one and print it)")
	f.StringVar(&o.out, "out", "", "directory for the history, report, logs and data (default: a new temporary directory)")
	f.StringVar(&o.binary, "binary", "", "server binary (default: build ./cmd/spoolraft)")
	f.StringVar(&o.older, "older", "", "older server binary that the nodes start with; the upgrade fault switches between the two")
	f.StringVar(&o.image, "image", "spoolraft:latest", "container image for --deploy compose")
	f.StringVar(&o.logStore, "log-store", "wal", "the server's log store: wal or bolt")
	f.StringVar(&o.serverArgs, "server-args", "", "space-separated additional flags for the server")
	f.StringVar(&o.plant, "plant", "", "bug to plant, to verify that it is detected; see jepsen list")
	f.IntVar(&o.snapshotBytes, "snapshot-bytes", 0, "log bytes between snapshots (0: the server's default, or less if a fault affects snapshots)")
	f.BoolVar(&o.journal, "journal", false, "simulate the ext4 journal: any fsync makes all directory entries durable, not only an fsync of their directory")
	f.BoolVar(&o.keep, "keep", false, "keep the data directories even if the run passes")
	if err := f.Parse(args); err != nil {
		return nil, usageError{err}
	}
	o.translateFake()
	switch {
	case f.NArg() > 0:
		return nil, usageError{fmt.Errorf("unexpected argument %q", f.Arg(0))}
	case o.concurrency < 1 || o.nodes < 1 || o.rate < 0 || o.duration <= 0 || o.every <= 0:
		return nil, usageError{errors.New("--concurrency, --nodes, --time and --every must be positive, and --rate not negative")}
	case o.deploy == "compose" && o.nodes != 3:
		return nil, usageError{errors.New("the compose file has three nodes")}
	case o.messages < 0 || o.messages > 0 && o.workload != workload.OrderedPipeline:
		return nil, usageError{errors.New("--messages must be positive and requires --workload ordered-pipeline")}
	case !(o.dropResponses >= 0 && o.dropResponses < 1):
		return nil, usageError{errors.New("--drop-responses must be at least 0 and less than 1")}
	case o.dropResponses > 0 && (o.deploy != "process" || slices.Contains(o.faultNames(), "drop-answers")):
		return nil, usageError{errors.New("--drop-responses requires --deploy process and cannot be combined with the fault drop-answers")}
	case min(o.linkDelay, o.fsyncDelay) < 0 || max(o.linkDelay, o.fsyncDelay) > maxDelay || o.linkDelay+o.fsyncDelay > 0 && o.deploy != "process":
		return nil, usageError{fmt.Errorf("--link-delay and --fsync-delay must be between 0 and %v, and require --deploy process", maxDelay)}
	case o.backlogMiB < minBacklogMiB || o.backlogMiB != defaultBacklogMiB && o.workload != workload.Backlog:
		return nil, usageError{fmt.Errorf("--backlog-mib must be at least %d and requires --workload backlog", minBacklogMiB)}
	case (workload.UsesSQS(o.workload) || o.workload == workload.Revocation) && o.deploy != "process":
		return nil, usageError{fmt.Errorf("the workload %s requires --deploy process", o.workload)}
	case o.plant != "" && !o.canPlant():
		return nil, usageError{fmt.Errorf("there is no bug %q to plant in --deploy %s", o.plant, o.deploy)}
	}
	_, err := workload.New(o.workload)
	if err = errors.Join(err, nemesis.Known(o.faultNames())); err != nil {
		return nil, usageError{err}
	}
	for o.seed == 0 {
		o.seed = rand.Uint64N(1_000_000)
	}
	return o, nil
}

// maxDelay is the upper limit of --link-delay and --fsync-delay. Even at this limit, a request's few round
// trips and fsyncs take far less time than the checkers allow for a request to a healthy cluster.
const maxDelay = 100 * time.Millisecond

// lyingDisk is a bug that is planted in the simulated disk instead of the server: fsync
// succeeds but makes nothing durable.
const lyingDisk = "lying-disk"

func (o *options) canPlant() bool {
	if o.plant == lyingDisk {
		return nemesis.NeedsDisks(o.faultNames())
	}
	_, err := mutant.Select(mutant.ServerBugs, o.plant)
	return err == nil && o.deploy == "process" && o.binary == ""
}

// faultNames returns the faults that always run with the workload, followed by those that the user
// requested.
func (o *options) faultNames() []string {
	names := strings.FieldsFunc(o.faults, func(r rune) bool { return r == ',' || r == ' ' })
	var implied []string
	switch o.workload {
	case workload.Membership:
		implied = nemesis.Operations()
	case workload.Backlog:
		implied = []string{nemesis.PayloadRot, nemesis.Replace}
	}
	return append(implied, slices.DeleteFunc(names, func(n string) bool { return slices.Contains(implied, n) })...)
}

const (
	// smallMemoryMiB is the least memory that a server accepts.
	smallMemoryMiB    = 64
	defaultBacklogMiB = 3 * smallMemoryMiB
	minBacklogMiB     = 48
	// minFreeBytes is the free space below which a server counts its disk as full.
	minFreeBytes = 64 << 20
)

// backlogBytes returns the size of the backlog, or 0 if the workload has none.
func (o *options) backlogBytes() int64 {
	if o.workload != workload.Backlog {
		return 0
	}
	return o.backlogMiB << 20
}

// diskBytes returns the size of each node's disk, or 0 if it is effectively unlimited. For the backlog
// workload, the space above minFreeBytes is exactly twice the size of the queued messages. A node stores
// other data too, so a second copy of those messages does not fit.
func (o *options) diskBytes() int64 {
	if o.workload != workload.Backlog {
		return 0
	}
	return minFreeBytes + 2*o.backlogBytes()
}

// runCommand executes one run and checks its history.
func runCommand(ctx context.Context, args []string, out, errOut io.Writer) error {
	o, err := parse(args, errOut)
	if err != nil {
		return err
	}
	if o.out == "" {
		if o.out, err = os.MkdirTemp("", "jepsen-"); err != nil {
			return err
		}
	}
	s, err := o.execute(ctx, out)
	if err == nil && !s.Passed() {
		return errViolation
	}
	return err
}

// execute starts a cluster, executes a run and checks its history. It stores the results in
// o.out and prints its progress to out.
func (o *options) execute(ctx context.Context, out io.Writer) (*report.Summary, error) {
	if err := o.refuseUsedOut(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "seed %d, results in %s\n", o.seed, o.out)
	cluster, err := o.start(ctx)
	if err != nil {
		return nil, err
	}
	err = o.run(ctx, cluster, timedLines(out))
	var s *report.Summary
	if err == nil {
		s, err = check(o.out, out)
	}
	if s == nil || !s.Passed() || o.keep {
		err = errors.Join(err, cluster.Collect(filepath.Join(o.out, runner.NodesDir), true))
	}
	if cerr := errors.Join(cluster.Close(), os.RemoveAll(o.workDir())); cerr != nil && err == nil {
		err = fmt.Errorf("clean up: %w", cerr)
	}
	return s, err
}

// timedLines returns a log function that prefixes each line with the elapsed time. The function
// is safe for concurrent use, because the runner and each fault call it from their own
// goroutines.
func timedLines(out io.Writer) func(format string, args ...any) {
	started, lines := time.Now(), log.New(out, "", 0)
	return func(format string, args ...any) {
		lines.Printf("%6.1f s  %s", time.Since(started).Seconds(), strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

// refuseUsedOut returns an error if the results directory already holds a run. The nodes would
// otherwise adopt the earlier cluster's membership, and the checkers would mix two histories.
func (o *options) refuseUsedOut() error {
	for _, name := range []string{runner.HistoryFile, runner.NodesDir, workName} {
		if _, err := os.Lstat(filepath.Join(o.out, name)); err == nil {
			return usageError{fmt.Errorf("%s holds a run already (there is %s in it): delete it, or name another directory with --out", o.out, name)}
		}
	}
	return nil
}

// run executes the workload and faults on a running cluster.
func (o *options) run(ctx context.Context, c deploy.Cluster, logf func(string, ...any)) error {
	w, err := workload.New(o.workload)
	if err != nil {
		return usageError{err}
	}
	faults, err := nemesis.Find(o.faultNames(), c)
	if err != nil {
		return usageError{err}
	}
	return runner.Run(ctx, runner.Config{
		Cluster: c, Workload: w, Faults: faults, Dir: o.out,
		Timeout: o.timeout, Patience: o.patience, Log: logf,
		Header: history.Header{
			Seed: o.seed, Workload: o.workload, Faults: o.faultNames(), Deploy: o.deploy, Plant: o.plant,
			Concurrency: o.concurrency, Rate: o.rate, TimeMs: o.duration.Milliseconds(), EveryMs: o.every.Milliseconds(),
			MaxMessages: o.maxMessages(), Messages: o.messages, DropResponses: o.dropResponses, LinkDelay: o.linkDelay,
			FsyncDelay: o.fsyncDelay, BacklogBytes: o.backlogBytes(), DiskBytes: o.diskBytes(),
		},
	})
}

// workName is the subdirectory of the results directory that holds the nodes' files during the
// run.
const workName = "work"

func (o *options) workDir() string { return filepath.Join(o.out, workName) }

// start starts the cluster.
func (o *options) start(ctx context.Context) (deploy.Cluster, error) {
	switch o.deploy {
	case "process":
		return o.startProcesses(ctx)
	case "compose":
		return deploy.NewCompose(deploy.ComposeOptions{
			File: "docker-compose.yml", Project: fmt.Sprintf("jepsen%d", os.Getpid()), Image: o.image, Network: "cluster",
		})
	}
	return nil, usageError{fmt.Errorf("there is no deployment %q; there are process, compose and fake", o.deploy)}
}

func (o *options) startProcesses(ctx context.Context) (deploy.Cluster, error) {
	disks := nemesis.NeedsDisks(o.faultNames()) || o.fsyncDelay > 0
	if disks {
		if err := fusefs.Available(); err != nil {
			return nil, fmt.Errorf("disk faults require FUSE: %w", err)
		}
	}
	if o.binary == "" {
		if err := o.build(ctx); err != nil {
			return nil, err
		}
	}
	work, err := filepath.Abs(o.workDir())
	if err != nil {
		return nil, err
	}
	args := append(strings.Fields(o.serverArgs), "--max-messages", strconv.Itoa(o.maxMessages()))
	if o.workload == workload.Backlog {
		args = append(args, "--memory", fmt.Sprint(smallMemoryMiB, "MiB"))
	}
	return deploy.NewProcess(deploy.ProcessOptions{
		Binary: o.binary, Older: o.older, Dir: work, Nodes: o.nodes, Seed: o.seed, LogStore: o.logStore, LinkDelay: o.linkDelay, SQS: workload.UsesSQS(o.workload),
		Env: o.environment(), Args: args, Keys: o.workload == workload.Revocation,
		Disks: disks, Disk: fusefs.Options{Journal: o.journal, CapacityBytes: o.diskBytes(), SyncDelay: o.fsyncDelay, Lying: o.plant == lyingDisk},
	})
}

// maxMessages returns the cluster's message quota, or 0 for none. The bulk workload gets a
// quota that is low enough for it to reach.
func (o *options) maxMessages() int {
	if o.workload == workload.Bulk {
		return 1000
	}
	return 0
}

// build builds the server, with the planted bugs if the run needs one.
func (o *options) build(ctx context.Context) error {
	o.binary = filepath.Join(o.workDir(), "spoolraft")
	if o.plant == "" || o.plant == lyingDisk {
		return mutant.Build(ctx, mutant.Server, nil, o.binary)
	}
	return mutant.Build(ctx, mutant.Server, mutant.ServerBugs, o.binary)
}

// environment returns the test-only environment variables of the nodes. With the default sizes, a short
// run would never take a snapshot or fill a log segment. The variables therefore lower the snapshot
// threshold for faults that involve snapshots, and the segment size for the kill-full fault. For the
// backlog workload, whose disks are small, both sizes are proportional to the size of the backlog.
func (o *options) environment() []string {
	bytes, segment := cmp.Or(int64(o.snapshotBytes), o.backlogBytes()/16), o.backlogBytes()/32
	includes := func(fault string) bool { return strings.Contains(o.faults, fault) }
	if bytes == 0 && (includes("lag") || includes("snapshot") || includes("power")) {
		bytes = 100_000
	}
	env := []string{mutant.Switch(o.plant)}
	if bytes > 0 {
		env = append(env, fmt.Sprintf("SPOOLRAFT_TEST_SNAPSHOT_BYTES=%d", bytes))
	}
	if includes("kill-full") {
		segment = 64 << 10
	}
	if segment > 0 {
		env = append(env, fmt.Sprintf("SPOOLRAFT_TEST_SEGMENT_BYTES=%d", segment))
	}
	return env
}

// checkCommand checks the history of an earlier run again.
func checkCommand(args []string, out, _ io.Writer) error {
	if len(args) != 1 {
		return usageError{errors.New("check takes the directory of a run")}
	}
	s, err := check(args[0], out)
	if err == nil && !s.Passed() {
		return errViolation
	}
	return err
}

// check loads the history, runs every checker, and writes the summary and the HTML report.
func check(dir string, out io.Writer) (*report.Summary, error) {
	h, err := history.Load(filepath.Join(dir, runner.HistoryFile))
	if err != nil {
		return nil, err
	}
	if h.Logs, err = history.LoadNodeLogs(filepath.Join(dir, runner.NodesDir)); err != nil {
		return nil, err
	}
	s := report.Summarize(h, checker.Check(h))
	var text, page bytes.Buffer
	s.Write(&text)
	if err := report.WritePage(&page, h, s); err != nil {
		return nil, err
	}
	err = errors.Join(
		os.WriteFile(filepath.Join(dir, "summary.txt"), text.Bytes(), 0o644),
		os.WriteFile(filepath.Join(dir, "report.html"), page.Bytes(), 0o644),
	)
	if err != nil {
		return nil, fmt.Errorf("write report: %w", err)
	}
	fmt.Fprintf(out, "%sreport: %s\n", text.Bytes(), filepath.Join(dir, "report.html"))
	return s, nil
}
