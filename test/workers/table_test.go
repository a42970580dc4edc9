package workers

import (
	"go/constant"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// figureSources has, for each rule of the table in client/DESIGN.md, the constants that hold its figure, as FILE:NAME.
var figureSources = map[string][3]string{
	"Requests of a lane in flight, before others gather": {"sharer.go:laneTurns", "_sharer.py:MAX_REQUESTS", "sharer.ts:USUAL_REQUESTS"},
	"The longest wait of a gathering request":            {"sharer.go:maxSharingWait", "_sharer.py:MAX_WAIT", "sharer.ts:MAX_WAIT"},
	"The age at which a ticket is renewed":               {"sendcall.go:ticketLife", "_calls.py:TICKET_FRESH_FOR", "calls.ts:TICKET_LIFE"},
	"The usual time of a handler that counts as fast":    {"slots.go:fastWithin", "_slots.py:FAST", "worker/prefetch.ts:FAST_BELOW"},
	"The first renewal of a brief lease":                 {"renewer.go:renewBriefAfter", "_lease.py:BRIEF_PAUSE", "worker/engine.ts:EXTEND_BRIEF_AFTER"},
	"The longest pause between renewals":                 {"renewer.go:renewEvery", "_lease.py:LONGEST_PAUSE", "renewer.ts:LONGEST_PAUSE"},
	"The longest wait for a silent node during a lease":  {"consumer.go:failoverAfter", "_lease.py:FAILOVER_AFTER", "retry.ts:FAILOVER_AFTER"},
	"The longest pause for a rate limit":                 {"consumer.go:maxRatePause", "_receiver.py:POLL_WAIT", "worker/engine.ts:POLL_WAIT"},
}

// clientSources has each client's directory, and how many milliseconds its unit of time has.
var clientSources = [3]struct {
	directory string
	unitMs    float64
}{{"client", 1}, {"clients/python/src/spoolraft", 1000}, {"clients/typescript/src", 1}}

func TestTheClientsFollowTheTable(t *testing.T) {
	rows := regexp.MustCompile(`(?m)^\| ([^|]+) \| (\d+)( ms)? \|`).FindAllStringSubmatch(sourceOf(t, "client/DESIGN.md"), -1)
	if len(rows) != len(figureSources) {
		t.Fatalf("the table has %d rules, and this test knows %d", len(rows), len(figureSources))
	}
	for _, row := range rows {
		rule, isTime := row[1], row[3] != ""
		want, err := strconv.ParseFloat(row[2], 64)
		must(t, err)
		places, known := figureSources[rule]
		if !known {
			t.Fatalf("this test does not know the rule %q", rule)
		}
		for i, place := range places {
			file, name, _ := strings.Cut(place, ":")
			got := constantIn(t, filepath.Join(clientSources[i].directory, file), name)
			if isTime {
				got *= clientSources[i].unitMs
			}
			if got != want {
				t.Errorf("%s: the table says %v, and %s is %v", rule, want, place, got)
			}
		}
	}
}

func sourceOf(t *testing.T, path string) string {
	text, err := os.ReadFile(filepath.Join("../..", path))
	must(t, err)
	return string(text)
}

var inMilliseconds = strings.NewReplacer("time.Millisecond", "1", "time.Second", "1000", "time.Minute", "60000")

// constantIn evaluates the definition of a numeric constant in any of the three languages.
func constantIn(t *testing.T, path, name string) float64 {
	definition := regexp.MustCompile(`\b` + name + `\s+= ([\w.* ]+)`).FindStringSubmatch(sourceOf(t, path))
	if definition == nil {
		t.Fatalf("%s does not define %s", path, name)
	}
	result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, inMilliseconds.Replace(definition[1]))
	must(t, err)
	value, _ := constant.Float64Val(result.Value)
	return value
}
