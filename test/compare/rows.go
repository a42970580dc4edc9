package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

// workload is what the clients do.
type workload string

const (
	send     workload = "send"    // sends in a closed loop, with clients spread over the nodes
	cycle    workload = "cycle"   // like send, with a receive and an ack after each send
	atLeader workload = "leader"  // like send, with all clients at the leader
	halfLoad workload = "latency" // an open loop at half of the rate measured with send
	mixed    workload = "mixed"   // small sends, while other clients saturate the cluster with large ones
	fill     workload = "fill"    // like send, with batches
	drain    workload = "drain"   // batches of receives and acks, which empty the queue after fill
	paced    workload = "paced"   // like fill, in an open loop at the same rate for all systems
	jobs     workload = "jobs"    // single sends at a fixed rate, timed until their handlers start, beside idle consumers
	kill     workload = "kill"    // sends through the followers, while the leader gets SIGKILL
	freeze   workload = "freeze"  // like kill, but the leader gets SIGSTOP
	driven   workload = "driven"  // a driver performs a task through a client library
)

var workloads = []workload{send, cycle, atLeader, halfLoad, mixed, fill, drain, paced, jobs, kill, freeze}

// prerequisites maps a workload to the workload that must be measured before it on the same cluster. For
// example, halfLoad runs at half of the rate that send measured, and drain consumes the messages that fill
// stored.
var prerequisites = map[workload]workload{atLeader: send, halfLoad: send, drain: fill}

func (w workload) batched() bool { return w == fill || w == drain || w == paced }

func (w workload) hasFixedRate() bool { return w == paced || w == jobs }

// trial is a workload with its parameters.
type trial struct {
	system.Setting
	workload workload
	size     int
	clients  int
	json     bool // payloads are order events instead of random bytes
	batch    int  // messages per operation, if the workload is batched
	batches  int  // if not 0, a fill sends this many batches however long it takes, and a drain consumes them all
	rate     int  // messages per second, if the workload has a fixed rate
	idle     int  // in the workload jobs, the consumers that wait at another queue

	neighbors int // in a fill or a drain, the small jobs per second at each of the [places]

	title    string // the trial's line in the table of clients, if it has one
	language system.Language
	task     load.Task
	backlog  int  // the least number of messages that a driver finds in its queue
	ordered  bool // whether that backlog is one ordered group
	tenants  int  // over how many tenants it is spread
}

func (t trial) runsOn(s system.System) bool {
	if t.workload == driven && !s.HasDrivers {
		return false
	}
	if t.task.Results && !s.HasResults {
		return false
	}
	omits := func(o system.Operation) bool { return s.Omits != nil && s.Omits(t.Setting, o) }
	return !omits(operations[t.workload]) && (t.neighbors == 0 || !omits(system.Job))
}

// as returns the same trial with another workload.
func (t trial) as(w workload) trial {
	t.workload = w
	return t
}

func trials(w workload, setting system.Setting, size int, clients ...int) (all []trial) {
	for _, n := range clients {
		all = append(all, trial{Setting: setting, workload: w, size: size, clients: n})
	}
	return all
}

type row struct {
	name   string
	trials []trial
}

const smallPayload = 256

var (
	loopback = system.Setting{}
	near     = system.Setting{RoundTrip: 2 * time.Millisecond}
	far      = system.Setting{RoundTrip: 10 * time.Millisecond}
	lazy     = system.Setting{Lazy: true}
	roomy    = system.Setting{Memory: "2GiB"}
	tight    = system.Setting{Memory: "512MiB"}
)

// The manual and its chart show these trials and their fills. Large messages drain so quickly that they need a backlog of
// 1 GiB, or too few jobs would run beside them.
var (
	smallImport = trial{Setting: tight, workload: drain, size: 1 << 10, json: true, clients: 16, batch: 100, batches: 3000, neighbors: neighborRate}
	largeImport = trial{Setting: tight, workload: drain, size: 16 << 10, clients: 16, batch: 50, batches: 1310, neighbors: neighborRate}
)

// imports returns the trials of the rows on neighboring queues.
func imports(roundTrip time.Duration) []trial {
	all := []trial{smallImport, largeImport}
	for i := range all {
		all[i].RoundTrip = roundTrip
	}
	return all
}

// longImports returns each import with and without small jobs, and with a backlog that forces snapshots.
func longImports() (all []trial) {
	for _, beside := range imports(0) {
		beside.batches = (1 << 30) / (beside.size * beside.batch)
		alone := beside
		alone.neighbors = 0
		all = append(all, beside, alone)
	}
	return all
}

const neighborRate = 20

var rows = append([]row{
	{"batch1k", []trial{{Setting: tight, workload: drain, size: 1 << 10, json: true, clients: 16, batch: 100, batches: 10_000}}},
	{"batch16k", []trial{{Setting: tight, workload: drain, size: 16 << 10, json: true, clients: 16, batch: 10, batches: 10_000}}},
	{"batch1k-random", []trial{{Setting: tight, workload: drain, size: 1 << 10, clients: 16, batch: 100, batches: 10_000}}},
	{"jobs", []trial{{Setting: roomy, workload: jobs, size: smallPayload, clients: 64, rate: 500, idle: 2000}}},
	{"neighbor", imports(0)},
	{"neighbor-cost", longImports()},
	{"neighbor-2ms", imports(near.RoundTrip)},
	// In 30 seconds, this sends about as many incompressible bytes as a node has memory, which forces snapshots and spills.
	{"paced", []trial{{Setting: tight, workload: paced, size: 16 << 10, clients: 32, batch: 10, rate: 1000}}},
	{"64k", []trial{{Setting: roomy, workload: send, size: 64 << 10, json: true, clients: 64}}},
	{"64k-random", trials(send, roomy, 64<<10, 64)},
	{"loopback", trials(send, loopback, smallPayload, 1, 64)},
	{"2ms", trials(send, near, smallPayload, 64)},
	{"10ms", trials(send, far, smallPayload, 64)},
	{"tls", trials(send, system.Setting{TLS: true}, smallPayload, 64)},
	{"fsync", trials(send, system.Setting{Fsync: 2 * time.Millisecond}, smallPayload, 64)},
	{"cycle", trials(cycle, loopback, smallPayload, 64)},
	{"lazy", trials(send, lazy, smallPayload, 1, 64)},
	{"mixed", trials(mixed, roomy, 1<<20, 16)},
	{"kill", trials(kill, loopback, smallPayload, 2)},
	{"freeze", trials(freeze, loopback, smallPayload, 2)},
}, clientRows()...)

func rowNames() string {
	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	return strings.Join(names, ", ")
}

// selectRows returns the trials of the rows whose names match some patterns of [path.Match].
func selectRows(patterns string) (selected []trial, err error) {
	for pattern := range strings.SplitSeq(patterns, ",") {
		before := len(selected)
		for _, r := range rows {
			if matches, _ := path.Match(pattern, r.name); matches { // A malformed pattern matches nothing.
				selected = append(selected, r.trials...)
			}
		}
		if len(selected) == before {
			return nil, fmt.Errorf("there is no row %q; the rows are %s", pattern, rowNames())
		}
	}
	return selected, nil
}

// withClients repeats each trial of sends or cycles for each number of clients, if any are given.
func withClients(selected []trial, counts []int) (all []trial) {
	for _, t := range selected {
		if counts == nil || t.workload != send && t.workload != cycle {
			all = append(all, t)
			continue
		}
		for _, t.clients = range counts {
			all = append(all, t)
		}
	}
	return all
}

// complete returns the selected trials (benchmark cases) without duplicates. If a trial's workload needs
// another workload to be measured first, complete inserts a trial of that other workload before it.
func complete(selected []trial) (all []trial) {
	add := func(t trial) {
		if !slices.Contains(all, t) {
			all = append(all, t)
		}
	}
	for _, t := range selected {
		if first, ok := prerequisites[t.workload]; ok {
			add(t.as(first))
		}
		add(t)
	}
	return all
}

// shares reports whether two trials can use the same cluster. Trials with large payloads or batches leave
// behind snapshot and compaction work, which would slow down an unrelated trial. A failover trial never
// shares its cluster, because it leaves only two nodes running. Nor does a trial of jobs, whose long polls outlast it.
func (t trial) shares(other trial) bool {
	switch {
	case t.workload.batched() || other.workload.batched():
		return t.as(fill) == other.as(fill)
	case faults[t.workload] != nil || faults[other.workload] != nil, t.workload == jobs || other.workload == jobs:
		return false
	}
	return t.Setting == other.Setting && t.size == other.size && t.json == other.json
}

// byCluster groups the trials that can share a cluster.
func byCluster(all []trial) (groups [][]trial) {
	for _, t := range all {
		i := slices.IndexFunc(groups, func(g []trial) bool { return t.shares(g[0]) })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], t)
	}
	return groups
}
