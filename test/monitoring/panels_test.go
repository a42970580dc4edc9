package monitoring

import (
	"context"
	"fmt"
	"html/template"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// panel is a dashboard panel, with variables substituted as Grafana does.
type panel struct {
	Title, Description string
	FieldConfig        struct{ Defaults struct{ Unit string } }
	Targets            []struct{ Expr, LegendFormat string }
}

// drawing is the chart of one Grafana dashboard panel, with a line for each of the panel's time series.
type drawing struct {
	panel
	Least, Most float64
	Lines       []line
}

type line struct {
	Name, Colour, Points string
	Latest               float64
	times, values        []float64
}

const width, height = 360, 110 // the size of a drawing, in pixels

// draw saves an HTML page that charts every panel since the given time, for manual review.
func draw(t *testing.T, s server, panels []panel, since time.Time) {
	t.Helper()
	var drawings []drawing
	for _, p := range panels {
		d, err := s.drawing(t.Context(), p, float64(since.Unix()), float64(time.Now().Unix()))
		if err != nil {
			t.Errorf("%s: %v", p.Title, err)
		}
		drawings = append(drawings, d)
	}
	page, err := os.Create(filepath.Join(t.ArtifactDir(), "panels.html"))
	if err != nil {
		t.Fatal(err)
	}
	defer page.Close()
	if err := template.Must(template.New("").Parse(panelsPage)).Execute(page, drawings); err != nil {
		t.Error(err)
	}
}

var label = regexp.MustCompile(`{{(\w+)}}`)

// drawing queries a panel's series from start to end, which are Unix times in seconds.
func (s server) drawing(ctx context.Context, p panel, start, end float64) (drawing, error) {
	d := drawing{panel: p}
	for _, target := range p.Targets {
		var data struct {
			Result []struct {
				Metric map[string]string
				Values [][2]any // time and value
			}
		}
		query := url.Values{"query": {target.Expr}, "start": {fmt.Sprint(int64(start))}, "end": {fmt.Sprint(int64(end))}, "step": {"1"}}
		if err := s.get(ctx, "/api/v1/query_range?"+query.Encode(), &data); err != nil {
			return d, err
		}
		for _, r := range data.Result {
			l := line{Colour: fmt.Sprintf("hsl(%d 65%% 42%%)", len(d.Lines)*50)}
			l.Name = label.ReplaceAllStringFunc(target.LegendFormat, func(name string) string { return r.Metric[strings.Trim(name, "{}")] })
			for _, sample := range r.Values {
				v, err := strconv.ParseFloat(sample[1].(string), 64)
				if err != nil || math.IsNaN(v) { // The series has no value at this time.
					continue
				}
				l.times, l.values, l.Latest = append(l.times, sample[0].(float64)), append(l.values, v), v
				d.Least, d.Most = min(d.Least, v), max(d.Most, v)
			}
			d.Lines = append(d.Lines, l)
		}
	}
	for i := range d.Lines {
		l := &d.Lines[i]
		for j, v := range l.values {
			l.Points += fmt.Sprintf("%.1f,%.1f ", (l.times[j]-start)/(end-start)*width, (1-(v-d.Least)/max(d.Most-d.Least, 1e-9))*height)
		}
	}
	return d, nil
}

const panelsPage = `<!DOCTYPE html>
<meta charset="utf-8"><title>The panels of the dashboard</title>
<style>
body { font: 14px system-ui, sans-serif; display: grid; grid-template-columns: repeat(3, 380px); gap: 12px; }
section { border: 1px solid #ccc; padding: 10px } h2 { font-size: 15px; margin: 0 } p { margin: 2px 0 8px; color: #666 }
svg { width: 360px; height: 110px; background: #f4f4f4 } svg.key { width: 12px; height: 12px } polyline { fill: none; stroke-width: 2 }
</style>
{{range .}}<section><h2>{{.Title}}</h2><p>{{.Description}}</p>
<small>{{printf "%.3g to %.3g" .Least .Most}} {{.FieldConfig.Defaults.Unit}}</small>
<svg>{{range .Lines}}<polyline points="{{.Points}}" stroke="{{.Colour}}"/>{{end}}</svg>
{{range .Lines}}<div><svg class="key"><rect width="12" height="12" fill="{{.Colour}}"/></svg> {{.Name}}: {{printf "%.3g" .Latest}}</div>{{else}}<b>no data</b>{{end}}
</section>{{end}}
`
