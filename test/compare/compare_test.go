package main

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"os/signal"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
	"github.com/spoolraft/spoolraft/test/compare/internal/system"
)

func TestCustomTrialsShareClusters(t *testing.T) {
	o, err := parse([]string{"-custom", "rtt=2ms,workload=leader", "-custom", "size=4096,clients=8", "-custom", "rtt=2ms"})
	if err != nil {
		t.Fatal(err)
	}
	want := [][]trial{slices.Concat(trials(send, near, 256, 64), trials(atLeader, near, 256, 64)), trials(send, loopback, 4096, 8)}
	if got := byCluster(o.trials); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBatchesAndFailoversGetOwnClusters(t *testing.T) {
	o, err := parse([]string{"-rows", "kill,cycle,batch1k,freeze,batch16k"})
	if err != nil {
		t.Fatal(err)
	}
	var got [][]workload
	for _, group := range byCluster(o.trials) {
		var of []workload
		for _, t := range group {
			of = append(of, t.workload)
		}
		got = append(got, of)
	}
	if want := [][]workload{{kill}, {cycle}, {fill, drain}, {freeze}, {fill, drain}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestClientsApplyToSingleSends(t *testing.T) {
	o, err := parse([]string{"-rows", "loopback,kill", "-clients", "8,32"})
	if err != nil {
		t.Fatal(err)
	}
	if want := slices.Concat(trials(send, loopback, 256, 8, 32), trials(kill, loopback, 256, 2)); !slices.Equal(o.trials, want) {
		t.Errorf("got %v, want %v", o.trials, want)
	}
}

func TestMissingSystemsAreNoted(t *testing.T) {
	t.Setenv("PATH", "")
	if o, err := parse([]string{"-rows", "batch1k", "-kafka", "jars"}); err != nil || len(o.systems) != 1 || !strings.Contains(o.note, "Kafka is omitted") || !strings.Contains(o.note, "RabbitMQ is omitted") {
		t.Errorf("got %+v, %v", o, err)
	}
	if _, err := parse([]string{"-systems", "spoolraft,kafka", "-kafka", "jars"}); err == nil {
		t.Error("Kafka was accepted without Java")
	}
}

func TestBadSelections(t *testing.T) {
	for _, text := range []string{"", "rtt=2", "rtt=-1ms", "size=0", "size=2000000", "clients=0", "workload=sleep", "delay=1ms", "batch=10", "batches=10", "workload=fill,batch=1,batches=-1", "rate=10", "workload=paced,batch=1", "workload=fill", "workload=drain,batch=10", "workload=jobs", "idle=1", "neighbors=1", "workload=fill,batch=1,neighbors=-1", "workload=drain,batch=1001", "workload=fill,batch=65,size=1048576"} {
		if _, err := parseTrial(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
	if _, err := parse([]string{"-rows", "loopback,3ms"}); err == nil {
		t.Error("an unknown row was accepted")
	}
}

// A write to a closed socket raises SIGPIPE. That signal must not interrupt the comparison, but SIGTERM
// must.
func TestABrokenPipeIsNoInterruption(t *testing.T) {
	ctx, stop := untilInterrupted()
	defer stop()
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGPIPE, syscall.SIGTERM)
	defer signal.Stop(received)
	for _, s := range []syscall.Signal{syscall.SIGPIPE, syscall.SIGTERM} {
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			t.Fatal(err)
		}
		<-received
	}
	<-ctx.Done()
	if cause := context.Cause(ctx).Error(); !strings.Contains(cause, syscall.SIGTERM.String()) {
		t.Errorf("the comparison ended with %q, want SIGTERM", cause)
	}
}

func TestChartScalesEachPanel(t *testing.T) {
	at := func(rate float64) sample { return sample{Result: load.Result{PerSecond: rate}} }
	r := &report{systems: []system.System{{Name: "ours"}, {Name: "theirs"}}, rounds: map[series][]sample{}}
	r.add([]map[trial]sample{{smallImport.as(fill): at(61_728), largeImport: at(950)}, {smallImport.as(fill): at(123_456)}})
	var got struct {
		Labels []string `xml:"g>g>text"`
		Bars   []struct {
			Width int `xml:"width,attr"`
		} `xml:"g>g>rect"`
	}
	if err := xml.Unmarshal(r.chart(), &got); err != nil {
		t.Fatal(err)
	}
	if want := "{[ours 61,700 theirs 123,000 ours 950] [{100} {200} {200}]}"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// The report must show the median of the per-round ratios. The rates in this test are chosen so that this
// median, 0.5, differs from the ratio of the medians.
func TestReport(t *testing.T) {
	measured, unmeasured := trials(send, near, 16<<10, 256)[0], trials(send, far, 256, 1)[0]
	failover := trials(kill, loopback, 256, 2)[0]
	r := &report{systems: []system.System{{Name: "ours"}, {Name: "absent"}, {Name: "theirs"}}, trials: []trial{measured, unmeasured, failover}, rounds: map[series][]sample{}}
	for i, rates := range [][2]float64{{100, 200}, {200, 800}, {300, 100}} {
		r.add([]map[trial]sample{
			{measured: {Result: load.Result{PerSecond: rates[0], Slowest: 0.7, Duration: 30 * time.Second, Failures: i}, cost: cost{10, 0.5, 300, 3 * i}}, failover: {gap: time.Duration(i+1) * 100 * time.Millisecond}},
			nil,
			{measured: {Result: load.Result{PerSecond: rates[1], Slowest: 0.8, Duration: 20 * time.Second}, cost: cost{20, 2, 100, 0}}, failover: {gap: 5 * time.Second}},
		})
	}
	var got strings.Builder
	r.print(&got)
	const want = `### Sends

| Conditions | Clients | System | Per second | ours ÷ this | Slowest second ÷ mean | CPU per message, µs | Written per payload byte and node | Peak MiB | spoolraft's snapshots | Seconds | Rounds |
|---|---|---|---|---|---|---|---|---|---|---|---|
| 16 KiB, 2 ms round trip | 256 | ours | 200 (100 to 300) |  | 0.70 | 10.0 | 0.50 | 300 | 3 | 30 | 3 |
| 16 KiB, 2 ms round trip | 256 | theirs | 200 (100 to 800) | 0.50 (0.25 to 3.00) | 0.80 | 20.0 | 2.00 | 100 | 0 | 20 | 3 |

### Longest gap in sends after SIGKILL of the leader

| Conditions | Clients | System | Seconds | Rounds |
|---|---|---|---|---|
| 256 B | 2 | ours | 0.20 (0.10 to 0.30) | 3 |
| 256 B | 2 | theirs | 5.00 (5.00 to 5.00) | 3 |

- ours had failed operations (send, 16 KiB, 2 ms round trip, 256 clients). By round: [0 1 2].
`
	if got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &got, want)
	}
}

func TestRowsThatNeedDriversRunOnlyOnRequest(t *testing.T) {
	for patterns, want := range map[string]int{"*": 0, "*/send-*": 4, "kill,main/work*-python": 2} {
		selected, err := selectRows(patterns)
		got := len(slices.DeleteFunc(selected, func(t trial) bool { return t.workload != driven }))
		if err != nil || got != want {
			t.Errorf("%q selects %d trials with drivers, want %d (error: %v)", patterns, got, want, err)
		}
	}
}

func TestTheTableOfClientsComparesRatesOrLatencies(t *testing.T) {
	rate := trial{workload: driven, title: "Rate"}
	latency := trial{workload: driven, title: "Latency", task: load.Task{Role: load.Time}}
	r := &report{systems: []system.System{{Name: "ours"}, {Name: "absent"}, {Name: "theirs"}}, trials: []trial{rate, latency}, rounds: map[series][]sample{}}
	samples := func(n int) map[trial]sample {
		return map[trial]sample{
			rate:    {Result: load.Result{PerSecond: float64(100 * n), P50: time.Second}},
			latency: {Result: load.Result{PerSecond: 1, P50: time.Duration(n) * time.Millisecond}},
		}
	}
	for _, round := range [][2]int{{1, 2}, {2, 8}, {3, 1}} {
		r.add([]map[trial]sample{samples(round[0]), nil, samples(round[1])})
	}
	var got strings.Builder
	r.print(&got)
	const want = `### Clients

| Work, in messages per second | ours | absent | ours ÷ absent | theirs | ours ÷ theirs | Requests per message | Log entries per message | Rounds |
|---|---|---|---|---|---|---|---|---|
| Rate | 200 (100 to 300) |  |  | 200 (100 to 800) | 0.50 (0.25 to 3.00) | 0.000 | 0.000 | 3 |
| Latency | 2.00 (1.00 to 3.00) |  |  | 2.00 (1.00 to 8.00) | 0.50 (0.25 to 3.00) | 0.000 | 0.000 | 3 |

`
	if got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &got, want)
	}
}

func TestAWorkerWithResultsIsComparedWithThePlainOneOfItsLanguage(t *testing.T) {
	selected, err := selectRows("main/work-python,main/work-go,main/results-go,main/results-asyncio")
	if err != nil {
		t.Fatal(err)
	}
	r := &report{systems: []system.System{{Name: "ours"}}, trials: selected, rounds: map[series][]sample{}}
	samples := map[trial]sample{}
	for i, rate := range []float64{100, 400, 300, 50} {
		samples[selected[i]] = sample{Result: load.Result{PerSecond: rate}}
	}
	r.add([]map[trial]sample{samples})
	var got strings.Builder
	r.resultsTable(&got)
	if want := "|---|\n| A worker with 16 slots and small results, Go | 0.75 (0.75 to 0.75) |\n\n"; !strings.HasSuffix(got.String(), want) {
		t.Errorf("got:\n%s\nwant the ending:\n%s", &got, want)
	}
}
