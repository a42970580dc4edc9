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
	rounds  map[series][]sample
}

// series identifies the samples of one trial on one system.
type series struct {
	trial
	system string
}

// add records one round of results. samples has one map for each system, from each trial to its sample.
func (r *report) add(samples []map[trial]sample) {
	for i, of := range samples {
		for t, s := range of {
			key := series{t, r.systems[i].Name}
			r.rounds[key] = append(r.rounds[key], s)
		}
	}
}

// measured returns the names of the systems that have samples of a trial.
func (r *report) measured(t trial) (names []string) {
	for _, s := range r.systems {
		if len(r.rounds[series{t, s.Name}]) > 0 {
			names = append(names, s.Name)
		}
	}
	return names
}

// each returns one figure of each round's sample.
func (r *report) each(of series, figure func(sample) float64) (values []float64) {
	for _, s := range r.rounds[of] {
		values = append(values, figure(s))
	}
	return values
}

// lastBacklog returns the backlog of the latest sample, or 0.
func (r *report) lastBacklog(of series) int {
	samples := r.rounds[of]
	if len(samples) == 0 {
		return 0
	}
	return samples[len(samples)-1].backlog
}

func medianMs(s sample) float64 { return ms(s.P50) }

func perSecond(s sample) float64 { return s.PerSecond }

func failed(s sample) float64 {
	count, _ := s.failures()
	return float64(count)
}

func median(values []float64) float64 {
	values = slices.Sorted(slices.Values(values))
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// spread formats the median and the range of values, if there are any.
func spread(format string, values []float64) string {
	if len(values) == 0 {
		return ""
	}
	return fmt.Sprintf(format+" ("+format+" to "+format+")", median(values), slices.Min(values), slices.Max(values))
}

// ratio divides a figure of a by that of b in each round, and formats the spread of these ratios. It returns
// "" if there is nothing to compare.
func (r *report) ratio(a, b series, figure func(sample) float64) string {
	ratios, divisors := r.each(a, figure), r.each(b, figure)
	if a == b || len(ratios) != len(divisors) {
		return ""
	}
	for i, divisor := range divisors {
		ratios[i] /= divisor
	}
	return spread("%.2f", ratios)
}

type column struct {
	heading string
	cell    func(series) string
}

func (r *report) median(heading, format string, figure func(sample) float64) column {
	return column{heading, func(of series) string { return fmt.Sprintf(format, median(r.each(of, figure))) }}
}

func (r *report) spread(heading, format string, figure func(sample) float64) column {
	return column{heading, func(of series) string { return spread(format, r.each(of, figure)) }}
}

func (r *report) print(w io.Writer) {
	first := r.systems[0].Name
	rate := r.spread("Per second", "%.0f", perSecond)
	ratio := column{first + " ÷ this", func(of series) string { return r.ratio(series{of.trial, first}, of, perSecond) }}
	gain := column{"Gain", func(of series) string { return r.ratio(of, series{of.as(send), of.system}, perSecond) }}
	gap := r.spread("Seconds", "%.2f", func(s sample) float64 { return s.gap.Seconds() })
	p50 := r.median("p50, ms", "%.1f", medianMs)
	p99 := r.spread("p99, ms", "%.1f", func(s sample) float64 { return ms(s.P99) })
	costs := []column{
		r.median("CPU per message, µs", "%.1f", func(s sample) float64 { return s.cost.micros }),
		r.median("Written per payload byte and node", "%.2f", func(s sample) float64 { return s.cost.written }),
		r.median("Peak MiB", "%.0f", func(s sample) float64 { return s.cost.peakMiB }),
		r.median("spoolraft's snapshots", "%g", func(s sample) float64 { return float64(s.cost.snapshots) }),
		r.median("Seconds", "%.0f", func(s sample) float64 { return s.Duration.Seconds() }),
	}
	slowest := r.median("Slowest second ÷ mean", "%.2f", func(s sample) float64 { return s.Slowest })
	throughput := append([]column{rate, ratio, slowest}, costs...)

	r.clientTable(w)
	r.resultsTable(w)
	r.table(w, "Sends", send, throughput...)
	r.table(w, "Cycles of send, receive and ack", cycle, throughput...)
	r.table(w, "Filling a queue", fill, throughput...)
	r.table(w, "Draining it (writes and peak memory include the fill)", drain, throughput...)
	for _, phase := range []workload{fill, drain} {
		hasNeighbors := func(t trial) bool { return t.workload == phase && t.neighbors > 0 }
		r.tableOf(w, fmt.Sprintf("Time from a send to the start of its handler, beside a %s", phase), hasNeighbors, r.neighborColumns()...)
	}
	r.table(w, "Open-loop latency at a fixed rate", paced, append([]column{p50, p99}, costs...)...)
	r.table(w, "Time from a send to the start of its handler", jobs, append([]column{p50, p99}, costs...)...)
	r.table(w, "Longest gap in sends after SIGKILL of the leader", kill, gap)
	r.table(w, "Longest gap in sends after SIGSTOP of the leader", freeze, gap)
	r.table(w, "Sends with all clients at the leader", atLeader, rate, ratio, gain)
	r.table(w, "Open-loop latency at half of each system's throughput", halfLoad, rate, p50, p99)
	r.table(w, fmt.Sprintf("%d small sends per second beside large messages", smallRate), mixed, p50, p99,
		r.median("Large per second", "%.0f", func(s sample) float64 { return s.saturating.PerSecond }),
		r.median("Large alone, ms", "%.1f", func(s sample) float64 { return ms(s.alone.P50) }),
		r.median("p99 ÷ alone", "%.1f", func(s sample) float64 { return ms(s.P99) / ms(s.alone.P50) }))
	for _, t := range r.trials {
		for _, name := range r.measured(t) {
			if failures := r.each(series{t, name}, failed); slices.Max(failures) > 0 {
				fmt.Fprintf(w, "- %s had failed operations (%s, %s, %d clients). By round: %v.\n", name, t.workload, t.conditions(), t.clients, failures)
			}
		}
	}
}

func (r *report) neighborColumns() (columns []column) {
	for i, place := range places {
		columns = append(columns,
			r.spread("p50 at the "+place.name+", ms", "%.1f", func(s sample) float64 { return ms(s.neighbors[i].P50) }),
			r.spread("p99 at the "+place.name+", ms", "%.1f", func(s sample) float64 { return ms(s.neighbors[i].P99) }))
	}
	return columns
}

// table prints a line for each measured trial of one workload and each system, if there are any.
func (r *report) table(w io.Writer, title string, of workload, columns ...column) {
	r.tableOf(w, title, func(t trial) bool { return t.workload == of }, columns...)
}

func (r *report) tableOf(w io.Writer, title string, selects func(trial) bool, columns ...column) {
	var header, lines strings.Builder
	for _, c := range columns {
		fmt.Fprintf(&header, " %s |", c.heading)
	}
	for _, t := range r.trials {
		if !selects(t) {
			continue
		}
		for _, name := range r.measured(t) {
			fmt.Fprintf(&lines, "| %s | %d | %s |", t.conditions(), t.clients, name)
			for _, c := range columns {
				fmt.Fprintf(&lines, " %s |", c.cell(series{t, name}))
			}
			fmt.Fprintf(&lines, " %d |\n", len(r.rounds[series{t, name}]))
		}
	}
	if lines.Len() > 0 {
		fmt.Fprintf(w, "### %s\n\n| Conditions | Clients | System |%s Rounds |\n%s|\n%s\n", title, &header, strings.Repeat("|---", len(columns)+4), &lines)
	}
}

func (t trial) conditions() string {
	if t.title != "" {
		return t.title
	}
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
	if t.batches > 0 {
		text += fmt.Sprintf(", %d batches", t.batches)
	}
	if t.rate > 0 {
		text += fmt.Sprintf(", %d per second", t.rate)
	}
	if t.idle > 0 {
		text += fmt.Sprintf(", %d idle consumers", t.idle)
	}
	if t.neighbors > 0 {
		text += fmt.Sprintf(", beside %d jobs per second", t.neighbors*len(places))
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
