//go:build docker

package soak

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

// tolerance is the fraction by which a measure may differ between the second cycle and the last.
const tolerance = 0.1

// lastingChanges takes a node's samples at rest, one for each cycle, and describes how the last one is out of line.
func lastingChanges(atRest []sample) (changes []string) {
	earlier, second, last := atRest[:len(atRest)-1], atRest[1], atRest[len(atRest)-1]
	report := func(m measure, before float64) {
		changes = append(changes, fmt.Sprintf("%s changed from %.4g to %.4g after the last cycle", m, before, last[m]))
	}
	for _, m := range []measure{heap, goroutines, descriptors, series, idleSize} {
		if math.Abs(last[m]/second[m]-1) > tolerance {
			report(m, second[m])
		}
	}

	// A node deletes only whole segments. Its log at rest takes two, or three if it starts late in a segment.
	const usualSegments = 3
	segments := func(s sample) float64 { return math.Round(s[raftLog] * mib / float64(storage.DefaultTuning().Segment)) }
	if added := segments(last) - segments(second); added > 1 || added > 0 && segments(last) > usualSegments {
		report(raftLog, second[raftLog])
	}

	// The later a node took its snapshot, the more keys had expired, so one cycle is no measure for another.
	// Steady growth of the state shows in idleSize.
	var largest float64
	for _, s := range earlier {
		largest = max(largest, s[otherFiles])
	}
	if last[otherFiles] > largest*(1+tolerance) {
		report(otherFiles, largest)
	}
	return changes
}

func TestLastingChanges(t *testing.T) {
	for _, c := range []struct {
		name    string
		measure measure
		values  []float64
		lasting bool
	}{
		{"the log starts late in a segment", raftLog, []float64{96.03, 64.05, 96.04, 96.04, 96.07}, false},
		{"the log starts early in a segment", raftLog, []float64{96.03, 96.05, 96.04, 96.04, 64.03}, false},
		{"the log keeps old segments", raftLog, []float64{64, 64, 96, 96, 128}, true},
		{"a short log grows by two segments", raftLog, []float64{32, 32, 64, 64, 96}, true},
		{"the log keeps one old segment", raftLog, []float64{96, 96, 96, 96, 128}, true},
		{"the last snapshot is late", otherFiles, []float64{0.44, 0.44, 0.44, 0.42, 0.38}, false},
		{"the second snapshot is late", otherFiles, []float64{0.44, 0.38, 0.44, 0.42, 0.44}, false},
		{"a file stays behind", otherFiles, []float64{0.44, 0.44, 0.44, 0.42, 0.5}, true},
		{"the state grows steadily", idleSize, []float64{0.13, 0.135, 0.14, 0.145, 0.15}, true},
		{"the heap settles", heap, []float64{6, 7.5, 7.7, 7.8, 7.8}, false},
		{"the heap grows", heap, []float64{7.2, 7.5, 7.8, 8.1, 8.4}, true},
		{"goroutines have ended", goroutines, []float64{100, 100, 100, 100, 80}, true},
	} {
		var atRest []sample
		for _, value := range c.values {
			s := sample{heap: 1, goroutines: 1, descriptors: 1, series: 1, idleSize: 1, raftLog: 1, otherFiles: 1}
			s[c.measure] = value
			atRest = append(atRest, s)
		}
		changes := lastingChanges(atRest)
		namesMeasure := len(changes) == 1 && strings.HasPrefix(changes[0], string(c.measure))
		if c.lasting && !namesMeasure || !c.lasting && len(changes) > 0 {
			t.Errorf("%s: the changes are %q", c.name, changes)
		}
	}
}
