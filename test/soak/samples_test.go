//go:build docker

package soak

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/sleep"
)

// measure names a value in a sample.
type measure string

const (
	resident    measure = "resident_mib"
	heap        measure = "heap_mib"
	budget      measure = "budget_mib"
	disk        measure = "disk_mib"
	raftLog     measure = "log_mib"
	otherFiles  measure = "disk_without_log_mib"
	idleSize    measure = "idle_without_log_mib"
	spilled     measure = "payloads_on_disk_mib"
	goroutines  measure = "goroutines"
	descriptors measure = "descriptors"
	series      measure = "series"
	latency     measure = "p99_ms"
	ownTime     measure = "once_begun_p99_ms"
)

const (
	mib         = 1 << 20
	restSamples = 5
	// maxRestingMiB is more than a snapshot needs for the keys and receipts that an idle node still remembers.
	maxRestingMiB = 16
)

var fromMetric = map[string]measure{
	"process_resident_memory_bytes":         resident,
	"go_memstats_heap_alloc_bytes":          heap,
	"spoolraft_memory_limit_bytes":          budget,
	"spoolraft_log_bytes":                   raftLog,
	`spoolraft_payload_bytes{place="disk"}`: spilled,
	"go_goroutines":                         goroutines,
	"process_open_fds":                      descriptors,
}

type sample map[measure]float64

func (s sample) String() string {
	var fields []string
	for _, m := range slices.Sorted(maps.Keys(s)) {
		fields = append(fields, fmt.Sprintf("%s=%.4g", m, s[m]))
	}
	return strings.Join(fields, " ")
}

func (c *cluster) sample(n *node) (sample, error) {
	metrics, err := c.get(n, "/metrics")
	if err != nil {
		return nil, err
	}
	diskBytes, _ := listFiles(n.dataDir)
	s := sample{disk: diskBytes / mib}
	for line := range strings.Lines(string(metrics)) {
		if !strings.HasPrefix(line, "#") {
			s[series]++
		}
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if m, wanted := fromMetric[name]; wanted {
			if s[m], err = strconv.ParseFloat(value, 64); err != nil {
				return nil, err
			}
			if strings.Contains(name, "_bytes") {
				s[m] /= mib
			}
		}
	}
	for name, m := range fromMetric {
		if _, found := s[m]; !found {
			return nil, fmt.Errorf("%s does not report %s", n.name, name)
		}
	}
	s[otherFiles] = s[disk] - s[raftLog]
	return s, nil
}

// renewLogSegment passes messages through the cluster one at a time, until they have filled a segment of the log.
// The open segment has buffers that grow with its largest write and its number of entries, by up to a tenth of a
// resting node's heap. After this, that segment holds none of the load's writes.
func (c *cluster) renewLogSegment() {
	ctx, transport := c.t.Context(), c.transport()
	defer transport.CloseIdleConnections()
	api, err := c.client(transport)
	must(c.t, err)
	for range storage.DefaultTuning().Segment / backlogBytes {
		_, err := api.Send(ctx, "backlog", client.Message{Payload: payload("filler", backlogBytes)})
		must(c.t, err)
		d, err := api.Receive(ctx, "backlog", time.Second)
		must(c.t, err)
		if d == nil {
			c.t.Fatal("the message that was just sent did not arrive")
		}
		must(c.t, api.Ack(ctx, d.Lease))
	}
}

// awaitRest waits until a node without messages has deleted their payloads. It does so once it has been idle for
// 30 seconds. Before that, its disk use depends on when it happened to take its last snapshot.
func (c *cluster) awaitRest(n *node, cycle int, loadEnded time.Time) {
	const idleTime, patience = 35 * time.Second, 3 * time.Minute
	for ; c.t.Context().Err() == nil; sleep.For(c.t.Context(), time.Second) {
		s, err := c.sample(n)
		must(c.t, err)
		files, _ := os.ReadDir(filepath.Join(n.dataDir, "backlog"))
		rested := time.Since(loadEnded)
		if tidy := len(files) == 0 && s[otherFiles] < maxRestingMiB; tidy && rested > idleTime {
			return
		}
		if rested > patience {
			c.t.Errorf("cycle %d: %s still has %d payload files, and %.0f MiB besides its log", cycle, n.name, len(files), s[otherFiles])
			return
		}
	}
}

// sizeAfterExpiry returns the MiB that a node needs besides its log, once it has forgotten the keys and receipts of
// the load. A backup stands in for its snapshot, which holds more of those the earlier it was taken.
func (c *cluster) sizeAfterExpiry(n *node, loadEnded time.Time) float64 {
	const forgetTime = (windowSeconds + 20) * time.Second
	sleep.For(c.t.Context(), time.Until(loadEnded.Add(forgetTime)))
	s, err := c.sample(n)
	must(c.t, err)
	snapshots, _ := filepath.Glob(storage.StatePath(filepath.Join(n.dataDir, "snapshots"), "*")) // The pattern is valid.
	if len(snapshots) == 0 {
		c.t.Fatalf("%s has no snapshot", n.name)
	}
	snapshotBytes, _ := listFiles(snapshots[0]) // Any further snapshot still counts.
	backup, err := c.get(n, "/v1/cluster/backup")
	must(c.t, err)
	return s[otherFiles] + (float64(len(backup))-snapshotBytes)/mib
}

// listFiles returns the total size of the files under dir, and a line for each. It ignores errors, because a node
// deletes files at any time.
func listFiles(dir string) (total float64, listing []byte) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			total, listing = total+float64(info.Size()), fmt.Appendln(listing, info.Size(), path)
		}
		return nil
	})
	return total, listing
}

// sampleAtRest returns the lowest values of a few samples after a cycle, because background work such as
// scrubbing briefly holds buffers and files. It also saves what could explain a difference from another cycle.
func (c *cluster) sampleAtRest(n *node, cycle int) sample {
	lowest := sample{}
	for range restSamples {
		sleep.For(c.t.Context(), time.Second)
		s, err := c.sample(n)
		must(c.t, err)
		s[heap] = c.liveHeap(n) / mib
		for m, value := range s {
			if old, found := lowest[m]; !found || value < old {
				lowest[m] = value
			}
		}
	}
	save := func(extension string, content []byte) {
		must(c.t, os.WriteFile(filepath.Join(c.out, fmt.Sprintf("%s-cycle%d.%s", n.name, cycle, extension)), content, 0o644))
	}
	_, listing := listFiles(n.dataDir)
	save("files", listing)
	for extension, path := range map[string]string{"metrics": "/metrics", "heap": "/debug/pprof/heap", "goroutines": "/debug/pprof/goroutine?debug=1"} {
		body, err := c.get(n, path)
		must(c.t, err)
		save(extension, body)
	}
	return lowest
}

// liveHeap returns the bytes of a node's heap right after a garbage collection. The metric includes garbage.
func (c *cluster) liveHeap(n *node) (size float64) {
	_, err := c.get(n, "/debug/pprof/heap?gc=1") // The garbage in a sync.Pool survives one collection.
	must(c.t, err)
	profile, err := c.get(n, "/debug/pprof/heap?gc=1&debug=1")
	must(c.t, err)
	_, rest, _ := strings.Cut(string(profile), "# HeapAlloc = ")
	_, err = fmt.Sscan(rest, &size)
	must(c.t, err)
	return size
}

// line names a measure of a node, or the latency of the whole cluster.
type line struct {
	source  string
	measure measure
}

// recorder keeps the highest value of each line in each second of the run.
type recorder struct {
	began time.Time
	mu    sync.Mutex
	lines map[line]map[int]float64
}

func sampleInterval() time.Duration { return max(3*time.Second, *cycleTime/120) }

// record samples all nodes until the test ends, and then writes the samples and their plot.
func record(c *cluster) *recorder {
	r := &recorder{began: time.Now(), lines: map[line]map[int]float64{}}
	ctx := c.t.Context()
	var samplers sync.WaitGroup
	for _, n := range c.nodes {
		samplers.Go(func() {
			for ; ctx.Err() == nil; sleep.For(ctx, sampleInterval()) {
				s, _ := c.sample(n) // A node that is down has no sample.
				for m, value := range s {
					r.add(line{n.name, m}, time.Now(), value)
				}
			}
		})
	}
	c.t.Cleanup(func() {
		samplers.Wait()
		must(c.t, os.WriteFile(filepath.Join(c.out, "samples.csv"), r.csv(), 0o644))
		must(c.t, os.WriteFile(filepath.Join(c.out, "soak.svg"), r.plot(), 0o644))
	})
	return r
}

func (r *recorder) add(l line, at time.Time, value float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lines[l] == nil {
		r.lines[l] = map[int]float64{}
	}
	second := int(math.Round(at.Sub(r.began).Seconds()))
	r.lines[l][second] = max(r.lines[l][second], value)
}

func (r *recorder) peak(l line, since time.Time) (highest float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for second, value := range r.lines[l] {
		if float64(second) >= since.Sub(r.began).Seconds() {
			highest = max(highest, value)
		}
	}
	return highest
}

func (r *recorder) addLatencies(result benchResult) {
	for _, p := range result.Timeline {
		if p.MessagesPerSecond > 0 { // A second in which nothing finished has no latency.
			at := result.StartedAt.Add(time.Duration(p.Second * float64(time.Second)))
			r.add(line{"cluster", latency}, at, p.P99Ms)
			r.add(line{"cluster", ownTime}, at, p.OnceBegunP99Ms)
		}
	}
}

func (r *recorder) csv() []byte {
	text := bytes.NewBufferString("source,measure,second,value\n")
	byName := func(a, b line) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	for _, l := range slices.SortedFunc(maps.Keys(r.lines), byName) {
		for _, second := range slices.Sorted(maps.Keys(r.lines[l])) {
			fmt.Fprintf(text, "%s,%s,%d,%.1f\n", l.source, l.measure, second, r.lines[l][second])
		}
	}
	return text.Bytes()
}
