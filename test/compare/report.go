package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

// report collects samples and prints their medians as Markdown.
type report struct {
	systems []system.System // the first is compared with the others
	trials  []trial
	rounds  map[trial][][]sample // indexed by round, then by the systems that run the trial
}

// add records one round of results. samples has one map for each system, from each trial to its sample.
func (r *report) add(samples []map[trial]sample) {
	round := map[trial][]sample{}
	for _, of := range samples {
		for t, s := range of {
			round[t] = append(round[t], s)
		}
	}
	for t, all := range round {
		r.rounds[t] = append(r.rounds[t], all)
	}
}

// names returns the names of the systems that run the given workload.
func (r *report) names(of workload) (names []string) {
	for _, s := range r.systems {
		if of.runsOn(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

// each returns one value for each round of trial t, which is one line of the report. It computes the value
// by calling "figure" on the given system's result in that round.
func (r *report) each(t trial, system int, figure func(sample) float64) (values []float64) {
	for _, round := range r.rounds[t] {
		values = append(values, figure(round[system]))
	}
	return values
}

func perSecond(s sample) float64 { return s.PerSecond }

func median(values []float64) float64 {
	values = slices.Sorted(slices.Values(values))
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// ratio computes a[i] / b[i] for each round i, and formats the median and the range of these ratios.
func ratio(a, b []float64) string {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
}

func (r *report) print(w io.Writer) {
	r.rates(w, "Sends per second", send)
	r.rates(w, "Cycles of send, receive and ack per second", cycle)
	r.rates(w, "Messages per second while filling a queue", fill)
	r.rates(w, "Messages per second while draining it", drain)
	r.gaps(w, "Longest gap in sends after SIGKILL of the leader", kill)
	r.gaps(w, "Longest gap in sends after SIGSTOP of the leader", freeze)
	r.table(w, "Sends per second with all clients at the leader", atLeader, slices.Concat(r.rateColumns(atLeader), r.columns(atLeader, "gain")), func(t trial) []string {
		cells := r.throughput(t)
		for i := range r.names(atLeader) {
			cells = append(cells, ratio(r.each(t, i, perSecond), r.each(t.as(send), i, perSecond)))
		}
		return cells
	})
	p50 := figure{"%.1f ms", func(s sample) float64 { return ms(s.P50) }}
	p99 := figure{"%.1f ms", func(s sample) float64 { return ms(s.P99) }}
	r.table(w, "Open-loop latency at half of each system's throughput", halfLoad,
		r.columns(halfLoad, "sends/s", "p50", "p99"), r.medians(figure{"%.0f", perSecond}, p50, p99))
	r.table(w, fmt.Sprintf("%d small sends per second beside large messages", smallRate), mixed,
		r.columns(mixed, "large/s", "large alone", "small p99", "p99 ÷ alone"), r.medians(
			figure{"%.0f", func(s sample) float64 { return s.saturating.PerSecond }},
			figure{"%.1f ms", func(s sample) float64 { return ms(s.alone.P50) }},
			p99,
			figure{"%.1f", func(s sample) float64 { return ms(s.P99) / ms(s.alone.P50) }}))
	for _, t := range r.trials {
		for i, name := range r.names(t.workload) {
			if failures := r.each(t, i, func(s sample) float64 { return float64(s.failures()) }); len(failures) > 0 && slices.Max(failures) > 0 {
				fmt.Fprintf(w, "- %s had failed operations (%s, %s, %d clients). By round: %v.\n", name, t.workload, t.conditions(), t.clients, failures)
			}
		}
	}
}

// rates prints the throughput of a workload, and a second table with its cost.
func (r *report) rates(w io.Writer, title string, of workload) {
	r.table(w, title, of, r.rateColumns(of), r.throughput)
	r.table(w, fmt.Sprintf("Cost of %s: CPU time and disk writes per message, and spoolraft's snapshots, on all nodes", of), of, r.names(of), func(t trial) (cells []string) {
		for i := range r.names(of) {
			cell := fmt.Sprintf("%.1f µs, %.0f B",
				median(r.each(t, i, func(s sample) float64 { return s.cost.micros })),
				median(r.each(t, i, func(s sample) float64 { return s.cost.written })))
			if n := median(r.each(t, i, func(s sample) float64 { return float64(s.cost.snapshots) })); n > 0 {
				cell += fmt.Sprintf(", %g snapshots", n)
			}
			cells = append(cells, cell)
		}
		return cells
	})
}

func (r *report) gaps(w io.Writer, title string, of workload) {
	r.table(w, title, of, r.names(of), func(t trial) (cells []string) {
		for i := range r.names(of) {
			gaps := r.each(t, i, func(s sample) float64 { return s.gap.Seconds() })
			cells = append(cells, fmt.Sprintf("%.2f s (%.2f to %.2f)", median(gaps), slices.Min(gaps), slices.Max(gaps)))
		}
		return cells
	})
}

// rateColumns returns the column headings for the cells that [report.throughput] returns.
func (r *report) rateColumns(of workload) []string {
	header := r.names(of)
	for i, name := range r.names(of) {
		if i > 0 {
			header = append(header, "Ratio to "+name)
		}
	}
	return header
}

func (r *report) throughput(t trial) []string {
	cells := r.medians(figure{"%.0f", perSecond})(t)
	for i := 1; i < len(r.names(t.workload)); i++ {
		cells = append(cells, ratio(r.each(t, 0, perSecond), r.each(t, i, perSecond)))
	}
	return cells
}

type figure struct {
	format string
	of     func(sample) float64
}

// columns returns the column headings for the cells that [report.medians] returns.
func (r *report) columns(of workload, names ...string) (header []string) {
	for _, system := range r.names(of) {
		for _, name := range names {
			header = append(header, system+" "+name)
		}
	}
	return header
}

func (r *report) medians(figures ...figure) func(trial) []string {
	return func(t trial) (cells []string) {
		for i := range r.names(t.workload) {
			for _, f := range figures {
				cells = append(cells, fmt.Sprintf(f.format, median(r.each(t, i, f.of))))
			}
		}
		return cells
	}
}

// table prints the measured trials of one workload, if there are any.
func (r *report) table(w io.Writer, title string, of workload, header []string, cells func(trial) []string) {
	var lines strings.Builder
	for _, t := range r.trials {
		if t.workload == of && len(r.rounds[t]) > 0 {
			fmt.Fprintf(&lines, "| %s | %d | %s | %d |\n", t.conditions(), t.clients, strings.Join(cells(t), " | "), len(r.rounds[t]))
		}
	}
	if lines.Len() > 0 {
		fmt.Fprintf(w, "### %s\n\n| Conditions | Clients | %s | Rounds |\n%s|\n%s\n", title, strings.Join(header, " | "), strings.Repeat("|---", len(header)+3), &lines)
	}
}

func (t trial) conditions() string {
	text := fmt.Sprintf("%d B", t.size)
	if t.size%(1<<20) == 0 {
		text = fmt.Sprintf("%d MiB", t.size>>20)
	} else if t.size%(1<<10) == 0 {
		text = fmt.Sprintf("%d KiB", t.size>>10)
	}
	if t.json {
		text += " of JSON"
	}
	if t.batch > 0 {
		text += fmt.Sprintf(", batches of %d", t.batch)
	}
	if t.Memory != "" {
		text += ", --memory " + t.Memory
	}
	if t.RoundTrip > 0 {
		text += fmt.Sprintf(", %g ms round trip", ms(t.RoundTrip))
	}
	if t.Fsync > 0 {
		text += fmt.Sprintf(", %g ms fsync", ms(t.Fsync))
	}
	if t.TLS {
		text += ", TLS"
	}
	if t.Lazy {
		text += ", peers without fsync"
	}
	return text
}
