package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

// This file has the rows that measure client libraries, and their table.

// library is a client library, in one style of use.
type library struct {
	name, title string
	language    system.Language
	asyncio     bool
}

var (
	goLibrary = library{name: "go", title: "Go", language: system.Go}
	libraries = []library{
		goLibrary,
		{name: "typescript", title: "TypeScript", language: system.TypeScript},
		{name: "python", title: "Python with threads", language: system.Python},
		{name: "asyncio", title: "Python with asyncio", language: system.Python, asyncio: true},
	}
)

// row returns the row in which the library's driver performs a trial.
func (l library) row(name, title string, t trial) row {
	t.workload = driven
	t.title = title + ", " + l.title
	t.language = l.language
	t.task.Asyncio = l.asyncio
	return row{name + "-" + l.name, []trial{t}}
}

func inEachLibrary(name, title string, t trial) (all []row) {
	for _, l := range libraries {
		all = append(all, l.row(name, title, t))
	}
	return all
}

func clientRows() []row {
	const large = 64 << 10
	senders := func(setting system.Setting, size, callers int) trial {
		return trial{Setting: setting, size: size, clients: callers, task: load.Task{Role: load.Send}}
	}
	worker := func(task load.Task, slots, backlog int) trial {
		return trial{size: smallPayload, clients: slots, task: task, backlog: backlog}
	}
	empty := load.Task{Role: load.Work}
	keyless := senders(loopback, smallPayload, 64)
	keyless.task.Keyless = true
	ordered := worker(empty, 16, 3000)
	ordered.ordered = true
	publishers := senders(loopback, smallPayload, 64)
	publishers.task.Role = load.Publish
	slow := load.Task{Role: load.Work, PauseMs: 5}
	withTenants := func(t trial) trial {
		t.tenants = 100
		return t
	}
	largeJobs := trial{Setting: roomy, size: large, clients: 16, task: empty, backlog: 3000}
	loneJobs := trial{size: smallPayload, clients: 16, task: load.Task{Role: load.Time, PauseMs: 10}}
	return slices.Concat(
		inEachLibrary("main/send", "64 concurrent sends", senders(loopback, smallPayload, 64)),
		[]row{goLibrary.row("main/tls", "64 concurrent sends with TLS", senders(system.Setting{TLS: true}, smallPayload, 64))},
		inEachLibrary("main/work", "A worker with 16 slots", worker(empty, 16, 25_000)),
		inEachLibrary("main/results", "A worker with 16 slots and small results", worker(load.Task{Role: load.Work, Results: true}, 16, 25_000)),
		[]row{
			goLibrary.row("main/journal", "A lone send on ext4 with a journal", senders(system.Setting{Journal: true}, smallPayload, 1)),
			goLibrary.row("main/recv", "`recv --ack` into a file", worker(load.Task{Role: load.Print}, 1, 25_000)),
			goLibrary.row("main/url", "`work --url` with 16 slots", worker(load.Task{Role: load.Post}, 16, 25_000)),
			goLibrary.row("main/tenants", "A worker with 100 tenants", withTenants(worker(empty, 16, 25_000))),
			goLibrary.row("main/tenants5ms", "A 5 ms handler with 100 tenants", withTenants(worker(slow, 16, 10_000))),
			goLibrary.row("more/keyless", "64 concurrent sends without keys", keyless),
		},
		inEachLibrary("main/publish", "64 concurrent publishes to three queues", publishers),
		inEachLibrary("main/pass", "Ack-and-send in 16 slots", worker(load.Task{Role: load.Pass}, 16, 25_000)),
		inEachLibrary("main/group", "One busy ordered group", ordered),
		inEachLibrary("main/work64k", "Jobs of 64 KiB in 16 slots", largeJobs),
		inEachLibrary("more/latency", "Milliseconds until a lone job starts (less is better)", loneJobs),
		inEachLibrary("more/5ms", "A 5 ms handler in 16 slots", worker(slow, 16, 10_000)),
		inEachLibrary("more/send64k", "64 concurrent sends of 64 KiB", senders(roomy, large, 64)),
	)
}

// clientTable prints a line for each measured trial that has a title, if there are any.
func (r *report) clientTable(w io.Writer) {
	first := r.systems[0].Name
	headings := []string{"Work, in messages per second", first}
	for _, s := range r.systems[1:] {
		headings = append(headings, s.Name, first+" ÷ "+s.Name)
	}
	headings = append(headings, "Requests per message", "Log entries per message", "Rounds")
	var lines strings.Builder
	for _, t := range r.trials {
		ours := series{t, first}
		if t.title == "" || len(r.rounds[ours]) == 0 {
			continue
		}
		format, figure := "%.0f", perSecond
		if t.task.Role == load.Time {
			format, figure = "%.2f", medianMs
		}
		cells := []string{t.title, spread(format, r.each(ours, figure))}
		for _, s := range r.systems[1:] {
			theirs := series{t, s.Name}
			cells = append(cells, spread(format, r.each(theirs, figure)), r.ratio(ours, theirs, figure))
		}
		requests := r.each(ours, func(s sample) float64 { return s.traffic.Requests })
		entries := r.each(ours, func(s sample) float64 { return s.traffic.Entries })
		cells = append(cells, fmt.Sprintf("%.3f", median(requests)), fmt.Sprintf("%.3f", median(entries)))
		fmt.Fprintf(&lines, "| %s | %d |\n", strings.Join(cells, " | "), len(r.rounds[ours]))
	}
	if lines.Len() > 0 {
		_, _ = fmt.Fprintf(w, "### Clients\n\n| %s |\n%s|\n%s\n", strings.Join(headings, " | "), strings.Repeat("|---", len(headings)), &lines)
	}
}

// resultsTable compares each worker that returns results with the plain worker of the same rounds, if both were measured.
func (r *report) resultsTable(w io.Writer) {
	var lines strings.Builder
	for _, t := range r.trials {
		i := slices.IndexFunc(r.trials, t.addsResultsTo)
		if i < 0 {
			continue
		}
		first := r.systems[0].Name
		fmt.Fprintf(&lines, "| %s | %s |\n", t.title, r.ratio(series{t, first}, series{r.trials[i], first}, perSecond))
	}
	if lines.Len() > 0 {
		_, _ = fmt.Fprintf(w, "### The cost of results\n\n| Work | Share of the plain rate |\n|---|---|\n%s\n", &lines)
	}
}

func (t trial) addsResultsTo(plain trial) bool {
	if plain.task.Results {
		return false
	}
	plain.task.Results = true
	plain.title = t.title
	return plain == t
}
