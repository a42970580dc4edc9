package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

// workload is what the clients do.
type workload string

const (
	send     workload = "send"    // a closed loop, with clients spread over the nodes
	cycle    workload = "cycle"   // like send, with a receive and an ack after each send
	atLeader workload = "leader"  // like send, with all clients at the leader
	halfLoad workload = "latency" // an open loop at half of the rate measured with send
	mixed    workload = "mixed"   // small sends beside clients that saturate the cluster
)

var workloads = []workload{send, cycle, atLeader, halfLoad, mixed}

// trial is one line of the report.
type trial struct {
	system.Setting
	workload workload
	size     int
	clients  int
}

// as returns the same trial with another workload.
func (t trial) as(w workload) trial {
	t.workload = w
	return t
}

func trials(w workload, setting system.Setting, size int, clients ...int) (all []trial) {
	for _, n := range clients {
		all = append(all, trial{setting, w, size, n})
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
)

var rows = []row{
	{"loopback", trials(send, loopback, smallPayload, 1, 16, 64, 256)},
	{"2ms", trials(send, near, smallPayload, 16, 64, 256)},
	{"10ms", trials(send, far, smallPayload, 64, 256)},
	{"4k", trials(send, loopback, 4<<10, 64)},
	{"16k", trials(send, near, 16<<10, 256)},
	{"64k", trials(send, loopback, 64<<10, 64)},
	{"tls", trials(send, system.Setting{TLS: true}, smallPayload, 64)},
	{"fsync", trials(send, system.Setting{Fsync: 2 * time.Millisecond}, smallPayload, 64)},
	{"cycle", trials(cycle, loopback, smallPayload, 64)},
	{"lazy", trials(send, system.Setting{LazyNATS: true}, smallPayload, 1, 64, 256)},
	{"latency", slices.Concat(trials(halfLoad, loopback, smallPayload, 64), trials(halfLoad, near, smallPayload, 64))},
	{"leader", slices.Concat(trials(atLeader, near, smallPayload, 64), trials(atLeader, far, smallPayload, 64))},
	{"mixed", trials(mixed, loopback, 1<<20, 16)},
}

func rowNames() string {
	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	return strings.Join(names, ",")
}

func selectRows(names string) (selected []trial, err error) {
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(rows, func(r row) bool { return r.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no row %q; the rows are %s", name, rowNames())
		}
		selected = append(selected, rows[i].trials...)
	}
	return selected, nil
}

// complete removes duplicate trials. It also inserts a send trial before each trial that needs
// its rate as a baseline.
func complete(selected []trial) (all []trial) {
	add := func(t trial) {
		if !slices.Contains(all, t) {
			all = append(all, t)
		}
	}
	for _, t := range selected {
		if t.workload == atLeader || t.workload == halfLoad {
			add(t.as(send))
		}
		add(t)
	}
	return all
}

// byCluster groups the trials that can share a cluster. Each payload size gets its own, because
// large payloads leave snapshots and compaction behind that would slow the next trial.
func byCluster(all []trial) (groups [][]trial) {
	for _, t := range all {
		i := slices.IndexFunc(groups, func(g []trial) bool { return g[0].Setting == t.Setting && g[0].size == t.size })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], t)
	}
	return groups
}
