//go:build docker

package soak

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

// The plot's dimensions, in pixels.
const (
	left        = 60
	top         = 40
	plotWidth   = 720
	plotHeight  = 120
	panelHeight = 180
)

// plot draws memory, disk use and latency over time as SVG. It has its own background, because a page's theme
// may differ from the browser's color scheme.
func (r *recorder) plot() []byte {
	var svg bytes.Buffer
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img" font-family="system-ui, sans-serif" font-size="13">
<title>Memory, disk use and latency under a repeating load</title>
<style>
.page { fill: #fff } text { fill: #1f2328 } line { stroke: #8c959f; stroke-opacity: .4 } path { fill: none; stroke: currentColor }
.n1 { color: #2f81f7 } .n2 { color: #d4760a } .n3 { color: #2da44e } .cluster { color: #a371f7 } tspan { fill: currentColor }
@media (prefers-color-scheme: dark) { .page { fill: #0d1117 } text { fill: #e6edf3 } }
</style>
<rect class="page" width="100%%" height="100%%" rx="6"/>
<text x="%d" y="%d" text-anchor="end"><tspan class="n1">n1</tspan>, <tspan class="n2">n2</tspan> and <tspan class="n3">n3, which restarts</tspan></text>
`, left+plotWidth+30, 4*panelHeight+20, left+plotWidth, top-12)
	r.panel(&svg, 0, fmt.Sprintf("Resident memory in MiB, with a limit of %d", memoryMiB), resident)
	r.panel(&svg, 1, "Disk use in MiB", disk)
	r.panel(&svg, 2, "Each second's p99 in ms to send, receive and acknowledge, from when the operation began", ownTime)
	r.panel(&svg, 3, "The same from when it was due, which includes the load generator's lateness", latency)
	svg.WriteString("</svg>\n")
	return svg.Bytes()
}

func (r *recorder) panel(svg *bytes.Buffer, row int, title string, m measure) {
	sources := []string{"n3", "n2", "n1", "cluster"}
	highest, minutes := 1.0, time.Since(r.began).Minutes()
	for _, source := range sources {
		for _, value := range r.lines[line{source, m}] {
			highest = max(highest, value)
		}
	}
	step := tickStep(highest / 4)
	highest = math.Ceil(highest/step) * step
	fmt.Fprintf(svg, `<g transform="translate(%d %d)"><text y="-12" font-weight="bold">%s</text>`+"\n", left, top+row*panelHeight, title)
	for i := 0.0; i <= math.Round(highest/step); i++ {
		y := plotHeight * (1 - i*step/highest)
		fmt.Fprintf(svg, `<line x2="%d" y1="%.0f" y2="%.0[2]f"/><text x="-6" y="%.0f" text-anchor="end">%g</text>`+"\n", plotWidth, y, y+4, i*step)
	}
	for minute := 0.0; minute <= minutes; minute += tickStep(max(1, minutes/8)) {
		fmt.Fprintf(svg, `<text x="%.0f" y="%d" text-anchor="middle">%g min</text>`+"\n", plotWidth*minute/minutes, plotHeight+18, minute)
	}
	for _, source := range sources {
		values := r.lines[line{source, m}]
		if len(values) == 0 {
			continue
		}
		fmt.Fprintf(svg, `<path class="%s" d="`, source)
		previous := math.Inf(-1)
		for _, second := range slices.Sorted(maps.Keys(values)) {
			command := "L"
			if float64(second)-previous > 5*sampleInterval().Seconds() { // A rest or a restart leaves a gap.
				command = "M"
			}
			previous = float64(second)
			fmt.Fprintf(svg, "%s%.1f,%.0f", command, plotWidth*float64(second)/60/minutes, plotHeight*(1-values[second]/highest))
		}
		svg.WriteString(`"/>` + "\n")
	}
	svg.WriteString("</g>\n")
}

// tickStep rounds up to 1, 2 or 5 times a power of ten.
func tickStep(least float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(least)))
	for _, factor := range []float64{1, 2, 5} {
		if factor*power >= least {
			return factor * power
		}
	}
	return 10 * power
}
