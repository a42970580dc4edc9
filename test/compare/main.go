// Command compare measures three nodes each of spoolraft, NATS JetStream, RabbitMQ and Kafka on this
// Linux machine. It prints each result to standard error and tables of medians to standard output.
//
// Run it with `make compare`. DESIGN.md describes the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

type options struct {
	spoolraft string
	systems   []system.System
	trials    []trial
	rounds    int
	plan      load.Plan
	dir       string
	chart     string
	note      string // the first paragraphs of the output, if any
}

func main() {
	o, err := parse(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(2)
	}
	ctx, stop := untilInterrupted()
	fmt.Print(o.note)
	r := &report{systems: o.systems, trials: o.trials, rounds: map[series][]sample{}}
	if err = o.measureAll(ctx, r); ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	stop()
	r.print(os.Stdout)
	if o.chart != "" && r.measured(smallImport.as(fill)) != nil && r.measured(largeImport.as(fill)) != nil {
		err = errors.Join(err, os.WriteFile(o.chart, r.chart(), 0o644))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare: the results are incomplete:", err)
		os.Exit(1)
	}
}

// untilInterrupted returns a context that is canceled when the user stops the program.
//
// It also catches SIGPIPE, so that closed output does not kill the program before it has stopped its servers.
// SIGPIPE does not cancel the context, because a write to any closed socket raises it too.
func untilInterrupted() (context.Context, context.CancelFunc) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}

func parse(args []string) (*options, error) {
	o := &options{}
	f := flag.NewFlagSet("compare", flag.ExitOnError)
	f.StringVar(&o.spoolraft, "spoolraft", "bin/spoolraft", "spoolraft `binary` to measure")
	nats := f.String("nats", "", "nats-server `binary`; NATS is omitted if this is empty")
	rabbitMQ := f.String("rabbitmq", "", "`path` of rabbitmq-server from conda-forge; RabbitMQ is omitted if this is empty")
	kafka := f.String("kafka", system.CachedKafka(), "`directory` with the JAR files of Kafka, which only fills queues")
	baseline := f.String("baseline", "", "second spoolraft `binary` to compare with")
	serveFlags := f.String("serve-flags", "", "further `flags` for spoolraft serve, except for the baseline")
	only := f.String("systems", "", "`names` of the systems to measure, out of spoolraft,nats,rabbitmq,kafka,baseline (default all that are available)")
	names := f.String("rows", "*", "`names` of the rows to measure, in which * stands for any text without a slash; rows with a slash need drivers: "+rowNames())
	f.IntVar(&o.rounds, "rounds", 5, "number of rounds")
	f.DurationVar(&o.plan.Duration, "duration", 30*time.Second, "length of each measurement, unless it fills and drains a fixed backlog or the disk is nearly full")
	f.DurationVar(&o.plan.Warmup, "warmup", time.Second, "time under load before each measurement")
	f.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the nodes' data, which should be on a real disk")
	f.StringVar(&o.chart, "chart", "", "SVG `file` for a bar chart of the row neighbor")
	var clients []int
	f.Func("clients", "`numbers` of clients for single sends and cycles, such as 1,16,256 (default each row's own)", func(text string) error {
		for number := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(number)
			if err != nil || n < 1 {
				return fmt.Errorf("%q is not a positive number", number)
			}
			clients = append(clients, n)
		}
		return nil
	})
	var custom []trial
	f.Func("custom", "measure these `settings` instead of the rows, such as rtt=4ms,fsync=1ms,size=8192,clients=64,tls=true,json=true or workload=drain,batch=100,batches=5000,neighbors=20,memory=1GiB,lazy=true or workload=paced,batch=1,rate=500 or workload=jobs,rate=500,idle=100; repeatable", func(text string) error {
		t, err := parseTrial(text)
		custom = append(custom, t)
		return err
	})
	_ = f.Parse(args) // Parse exits on an error.
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q; see -help", f.Arg(0))
	}
	if o.rounds < 1 || o.plan.Duration <= 0 || o.plan.Warmup < 0 {
		return nil, errors.New("-rounds and -duration must be positive, and -warmup must not be negative")
	}
	selected, err := selectRows(*names)
	if err != nil {
		return nil, err
	}
	if custom != nil {
		selected = custom
	}
	o.trials = complete(withClients(selected, clients))
	needsRoot := func(t trial) bool { return t.Journal }
	if os.Geteuid() != 0 && slices.ContainsFunc(o.trials, needsRoot) {
		o.trials = slices.DeleteFunc(o.trials, needsRoot)
		o.note += "The row with a journal is omitted. It needs root.\n\n"
	}
	if o.chart != "" && !(slices.Contains(o.trials, smallImport) && slices.Contains(o.trials, largeImport)) {
		return nil, errors.New("-chart needs the row neighbor")
	}
	ours := system.Spoolraft("spoolraft", o.spoolraft, strings.Fields(*serveFlags))
	ours.HasResults = true // A baseline may be older than results.
	o.systems = []system.System{ours}
	if *nats != "" {
		o.systems = append(o.systems, system.NATS("NATS", *nats))
	}
	offer := func(s system.System, available bool, needs string) {
		if available {
			o.systems = append(o.systems, s)
		} else if *only == "" && slices.ContainsFunc(o.trials, func(t trial) bool { return t.runsOn(s) }) {
			o.note += fmt.Sprintf("%s is omitted. It needs %s.\n\n", s.Name, needs)
		}
	}
	offer(system.RabbitMQ("RabbitMQ", *rabbitMQ), *rabbitMQ != "", "conda-forge's `rabbitmq-server`, whose installation command `make compare` prints")
	java, missing := exec.LookPath("java")
	offer(system.Kafka("Kafka", java, *kafka), missing == nil && *kafka != "", "`java` on the PATH and its JAR files, which `make compare` downloads with Maven")
	if *baseline != "" {
		o.systems = append(o.systems, system.Spoolraft("baseline", *baseline, nil))
	}
	if *only != "" {
		o.systems, err = selectSystems(o.systems, *only)
	}
	return o, err
}

func selectSystems(available []system.System, names string) (selected []system.System, err error) {
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(available, func(s system.System) bool { return strings.EqualFold(s.Name, name) })
		if i < 0 {
			return nil, fmt.Errorf("the system %q is not available; nats needs -nats, rabbitmq needs -rabbitmq, kafka needs -kafka and java, and baseline needs -baseline", name)
		}
		selected = append(selected, available[i])
	}
	return selected, nil
}

func parseTrial(text string) (t trial, err error) {
	t = trial{workload: send, size: smallPayload, clients: 64}
	for setting := range strings.SplitSeq(text, ",") {
		switch name, value, _ := strings.Cut(setting, "="); name {
		case "rtt":
			t.RoundTrip, err = time.ParseDuration(value)
		case "fsync":
			t.Fsync, err = time.ParseDuration(value)
		case "size":
			t.size, err = strconv.Atoi(value)
		case "clients":
			t.clients, err = strconv.Atoi(value)
		case "batch":
			t.batch, err = strconv.Atoi(value)
		case "batches":
			t.batches, err = strconv.Atoi(value)
		case "rate":
			t.rate, err = strconv.Atoi(value)
		case "idle":
			t.idle, err = strconv.Atoi(value)
		case "neighbors":
			t.neighbors, err = strconv.Atoi(value)
		case "memory":
			t.Memory = value
		case "lazy":
			t.Lazy, err = strconv.ParseBool(value)
		case "json":
			t.json, err = strconv.ParseBool(value)
		case "tls":
			t.TLS, err = strconv.ParseBool(value)
		case "workload":
			if t.workload = workload(value); !slices.Contains(workloads, t.workload) {
				err = fmt.Errorf("the workloads are %v", workloads)
			}
		default:
			err = fmt.Errorf("there is no setting %q", name)
		}
		if err != nil {
			return t, err
		}
	}
	if t.RoundTrip < 0 || t.Fsync < 0 || t.size < 1 || t.size > 1<<20 || t.clients < 1 {
		return t, errors.New("rtt and fsync must not be negative, size must be 1 to 1048576, and clients at least 1")
	}
	if t.batch < 0 || t.batch > 1000 || t.workload.batched() != (t.batch > 0) {
		return t, errors.New("the workloads fill, drain and paced need a batch of 1 to 1000, and the others take none")
	}
	if t.batches < 0 || t.batches > 0 && !t.workload.batched() {
		return t, errors.New("batches must not be negative, and only the workloads fill, drain and paced take it")
	}
	if t.workload == drain && t.batches == 0 {
		return t, errors.New("the workload drain needs a number of batches, so that every system starts from the same backlog")
	}
	if t.rate < 0 || t.workload.hasFixedRate() != (t.rate > 0) {
		return t, errors.New("the workloads paced and jobs need a positive rate, and the others take none")
	}
	if t.idle < 0 || t.idle > 0 && t.workload != jobs {
		return t, errors.New("idle must not be negative, and only the workload jobs takes it")
	}
	if t.neighbors < 0 || t.neighbors > 0 && t.workload != fill && t.workload != drain {
		return t, errors.New("neighbors must not be negative, and only the workloads fill and drain take it")
	}
	if t.size*t.batch > load.PoolSize {
		return t, fmt.Errorf("a batch must not exceed %d MiB", load.PoolSize>>20)
	}
	return t, nil
}
