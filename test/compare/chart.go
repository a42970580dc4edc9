package main

import (
	"bytes"
	"fmt"
	"strconv"
)

// The chart's dimensions, in pixels.
const (
	margin     = 16
	panelWidth = 350
	nameWidth  = 76
	longestBar = 200
	lineHeight = 22
)

// chart draws the median rates of filling and draining as SVG, with a panel and a scale for each trial. It
// has its own background, because a page's theme may differ from the browser's color scheme.
func (r *report) chart() []byte {
	panelHeight := (len(r.systems) + 2) * lineHeight
	width, height := 2*panelWidth+margin, 2*panelHeight+2*margin+lineHeight/2
	var svg bytes.Buffer
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img" font-family="system-ui, sans-serif" font-size="13">
<title>Messages per second while filling and draining a queue</title>
<style>
.page { fill: #fff } text { fill: #1f2328 } .first { fill: #2f81f7 } .other { fill: #8c959f }
@media (prefers-color-scheme: dark) { .page { fill: #0d1117 } text { fill: #e6edf3 } }
</style>
<rect class="page" width="100%%" height="100%%" rx="6"/>
`, width, height)
	for i, t := range []trial{smallImport, largeImport} {
		r.panel(&svg, margin, margin+i*panelHeight, "Fill", t.as(fill))
		r.panel(&svg, margin+panelWidth, margin+i*panelHeight, "Drain", t)
	}
	fmt.Fprintf(&svg, `<text x="%d" y="%d" font-size="12">Messages per second, with three replicas and fsync. Each panel has its own scale.</text>`+"\n</svg>\n", margin, height-margin)
	return svg.Bytes()
}

func (r *report) panel(svg *bytes.Buffer, x, y int, title string, t trial) {
	fmt.Fprintf(svg, `<g transform="translate(%d %d)">`+"\n", x, y)
	contents := "random bytes"
	if t.json {
		contents = "JSON"
	}
	fmt.Fprintf(svg, `<text y="11" font-weight="bold">%s, %d KiB of %s</text>`+"\n", title, t.size>>10, contents)
	rates, fastest := map[string]float64{}, 0.0
	for _, name := range r.measured(t) {
		rates[name] = median(r.each(series{t, name}, perSecond))
		fastest = max(fastest, rates[name])
	}
	class := "first"
	for i, name := range r.measured(t) {
		length := rates[name] / fastest * longestBar
		fmt.Fprintf(svg, `<g transform="translate(0 %d)"><text y="13">%s</text><rect class="%s" x="%d" width="%.0f" height="16"/><text x="%.0f" y="13">%s</text></g>`+"\n",
			(i+1)*lineHeight, name, class, nameWidth, length, nameWidth+length+6, rounded(rates[name]))
		class = "other"
	}
	svg.WriteString("</g>\n")
}

// rounded formats a rate with three significant digits and thousands separators.
func rounded(rate float64) string {
	rate, _ = strconv.ParseFloat(fmt.Sprintf("%.3g", rate), 64)
	text := fmt.Sprintf("%.0f", rate)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
