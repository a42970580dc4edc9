package limits

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var (
	keptJobs = flag.Int("kept", 50_000, "how many finished jobs a node keeps")
	waiters  = flag.Int("waiters", 5000, "how many callers wait for results at once")
)

const (
	keeperMiB   = 512
	keptQueue   = "kept"
	keptTenants = 100
	rareTenant  = "rare" // has only the oldest job, which a listing reaches last
	perRequest  = 1000
	resultBytes = 100
	// awaitedBytes is what a node reserves for each message of a wait. It shows how many shared waits have arrived.
	awaitedBytes = 768
)

// keeper is a node with a queue that keeps results. Each job's payload is its number.
type keeper struct {
	*parts.Node
	api     *client.Client
	retries atomic.Int64
	jobs    []client.Ref // by number
}

// TestManyKeptJobsAndWaiters prints its measurements with -v.
func TestManyKeptJobsAndWaiters(t *testing.T) {
	k := startKeeper(t)
	empty := k.usedBytes(t)
	began := time.Now()
	for len(k.jobs) < *keptJobs {
		count := min(perRequest, *keptJobs-len(k.jobs))
		k.send(t, count)
		k.finish(t, count)
	}
	t.Logf("%d jobs with results of %d bytes finished in %.1f s", *keptJobs, resultBytes, time.Since(began).Seconds())
	k.reportMemory(t, empty, *keptJobs, "kept job")
	t.Logf("%d MiB of results are on disk", k.metric(t, `spoolraft_payload_bytes{place="disk"}`)/mib)

	k.Kill()
	began = time.Now()
	k.Start(t)
	k.AwaitReady(t)
	t.Logf("the restart after SIGKILL took %.2f s", time.Since(began).Seconds())
	k.reportMemory(t, empty, *keptJobs, "kept job")
	k.checkKept(t)

	k.timeListing(t, "the first page", client.ResultList{Limit: 100}, min(100, *keptJobs))
	k.timeListing(t, "a rare tenant", client.ResultList{Limit: 100, Tenant: rareTenant}, 1)
	k.timeListing(t, "a state that no job has", client.ResultList{Limit: 100, State: client.StateCancelled}, 0)

	t.Run("waiters that share a client", func(t *testing.T) { k.serveWaiters(t, k.api, *waiters/perRequest) })
	t.Run("waiters with a request each", func(t *testing.T) {
		transport := &http.Transport{MaxIdleConnsPerHost: *waiters}
		defer transport.CloseIdleConnections()
		unshared := struct{ http.RoundTripper }{transport} // A client shares no requests through a wrapper.
		k.serveWaiters(t, k.connect(t, unshared), *waiters)
	})
	if !k.Running() {
		t.Error("the node has ended")
	}
}

func startKeeper(t *testing.T) *keeper {
	testtier.Need(t, testtier.All, "starts the binary")
	k := &keeper{Node: parts.NewNodes(t, serverBinary(t), t.TempDir(), 1)[0]}
	k.Flags = []string{"--insecure-any-key", "--log-level", "error", "--pprof", "--memory", fmt.Sprint(keeperMiB, "MiB")}
	k.Start(t)
	k.AwaitReady(t)
	k.api = k.connect(t, nil)
	_, err := k.api.CreateQueue(t.Context(), keptQueue, client.Settings{ResultRetentionSeconds: new(86_400)})
	noError(t, err)
	return k
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (k *keeper) connect(t *testing.T, transport http.RoundTripper) *client.Client {
	api, err := client.New(client.Config{Nodes: []string{k.URL}, Key: "dev", Transport: transport, OnRetry: func(*client.Error) { k.retries.Add(1) }})
	noError(t, err)
	return api
}

func resultOf(payload []byte) []byte { return fmt.Appendf(nil, "%*s", resultBytes, payload) }

func payloadOf(job int) []byte { return []byte(strconv.Itoa(job)) }

// send stores further jobs.
func (k *keeper) send(t *testing.T, count int) {
	messages := make([]client.Message, count)
	for i := range messages {
		job := len(k.jobs) + i
		messages[i] = client.Message{Payload: payloadOf(job), Tenant: fmt.Sprint("tenant", job%keptTenants)}
		if job == 0 {
			messages[i].Tenant = rareTenant
		}
	}
	results, err := k.api.SendBatch(t.Context(), keptQueue, messages)
	noError(t, err)
	for _, r := range results {
		k.jobs = append(k.jobs, r.Ref())
	}
}

// finish acks so many jobs with their results, in large batches.
func (k *keeper) finish(t *testing.T, count int) {
	for count > 0 {
		deliveries, err := k.api.ReceiveBatch(t.Context(), keptQueue, count, time.Second)
		noError(t, err)
		var acks []client.Settle
		for _, d := range deliveries {
			acks = append(acks, client.Settle{Lease: d.Lease, Op: client.OpAck, Result: new(resultOf(d.Payload))})
		}
		_, err = k.api.SettleBatch(t.Context(), acks)
		noError(t, err)
		count -= len(acks)
	}
}

// checkKept counts the kept jobs, and reads the results of a sample.
func (k *keeper) checkKept(t *testing.T) {
	queue, err := k.api.QueueCounts(t.Context(), keptQueue)
	noError(t, err)
	if queue.Stats.Results != int64(len(k.jobs)) {
		t.Errorf("the queue keeps %d of %d jobs", queue.Stats.Results, len(k.jobs))
	}
	for job := 0; job < len(k.jobs); job += perRequest - 1 {
		noError(t, k.awaitResult(t.Context(), k.api, job))
	}
}

func (k *keeper) awaitResult(ctx context.Context, api *client.Client, job int) error {
	status, err := api.Wait(ctx, k.jobs[job])
	if err != nil {
		return err
	}
	if result, err := status.Text(); err != nil || result != string(resultOf(payloadOf(job))) {
		return fmt.Errorf("job %d has the result %q (error: %v)", job, result, err)
	}
	return nil
}

// timeListing follows the pages of a listing until it has the wanted items. A search may end a page early.
func (k *keeper) timeListing(t *testing.T, what string, list client.ResultList, want int) {
	began := time.Now()
	items, requests := 0, 0
	for more := true; more; requests++ {
		page, err := k.api.Results(t.Context(), keptQueue, list)
		noError(t, err)
		items += len(page.Items)
		list.After = page.Next
		more = page.Next != "" && items < list.Limit
	}
	t.Logf("listing %s took %.1f ms in %d requests", what, 1000*time.Since(began).Seconds(), requests)
	if items != want {
		t.Errorf("listing %s returned %d jobs, want %d", what, items, want)
	}
}

// serveWaiters lets each waiter wait for a new job. It starts a worker once the node has so many requests.
func (k *keeper) serveWaiters(t *testing.T, api *client.Client, requests int) {
	first := len(k.jobs)
	k.send(t, *waiters)
	before := k.usedBytes(t)
	k.retries.Store(0)
	var calling, waiting, working sync.WaitGroup
	defer working.Wait()
	defer waiting.Wait()
	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	defer stop()
	failures := make(chan error, *waiters)
	calling.Add(*waiters)
	began := time.Now()
	for job := first; job < len(k.jobs); job++ {
		waiting.Go(func() {
			calling.Done()
			if err := k.awaitResult(ctx, api, job); err != nil {
				failures <- err
			}
		})
	}
	calling.Wait()
	await.UntilState(t, "the waits have arrived", func() (bool, string) {
		open := k.metric(t, "spoolraft_http_requests_in_flight")
		reserved := k.metric(t, "spoolraft_memory_clients_bytes")
		return open >= requests && reserved >= *waiters*awaitedBytes, fmt.Sprint(open, " requests with ", reserved, " bytes")
	})
	t.Logf("the waits arrived in %.2f s, as %d requests", time.Since(began).Seconds(), k.metric(t, "spoolraft_http_requests_in_flight"))
	k.reportMemory(t, before, *waiters, "waiter")

	began = time.Now()
	var lastJobMs atomic.Int64
	worker := client.Consumer{Client: k.api, Queue: keptQueue, Workers: 16}
	worker.Handle = client.WithResult(func(_ context.Context, d *client.Delivery) ([]byte, error) {
		lastJobMs.Store(time.Since(began).Milliseconds())
		return resultOf(d.Payload), nil
	})
	working.Go(func() {
		if err := worker.Run(ctx); err != nil {
			t.Error("the worker stopped: ", err)
		}
	})
	waiting.Wait()
	t.Logf("the worker ran its last job after %d ms, and %d waiters had their results after %d ms, with %d retries and a peak of %d MiB",
		lastJobMs.Load(), *waiters, time.Since(began).Milliseconds(), k.retries.Load(), k.takePeakMiB(t))
	if len(failures) > 0 {
		t.Errorf("%d waiters failed, the first with: %v", len(failures), <-failures)
	}
}

// reportMemory divides the growth of the used memory among the things that have caused it.
func (k *keeper) reportMemory(t *testing.T, before, count int, thing string) {
	t.Helper()
	used := k.usedBytes(t)
	t.Logf("the node uses %d MiB, or %d bytes more for each %s, and peaked at %d MiB", used/mib, (used-before)/count, thing, k.takePeakMiB(t))
}

// takePeakMiB returns the peak of the resident memory since the last call, and checks it against the budget.
func (k *keeper) takePeakMiB(t *testing.T) int {
	peak, err := peakMiB(k.Node)
	noError(t, err)
	if peak > keeperMiB {
		t.Errorf("the node exceeded its budget of %d MiB", keeperMiB)
	}
	noError(t, resetPeak(k.Node))
	return peak
}

// usedBytes returns the size of the node's heap and stacks after a garbage collection.
func (k *keeper) usedBytes(t *testing.T) int {
	k.get(t, "/debug/pprof/heap?gc=1")
	return k.metric(t, "go_memstats_heap_alloc_bytes") + k.metric(t, "go_memstats_stack_inuse_bytes")
}

func (k *keeper) metric(t *testing.T, name string) int {
	_, rest, _ := strings.Cut(k.get(t, "/metrics"), "\n"+name+" ")
	var value float64
	if _, err := fmt.Sscan(rest, &value); err != nil {
		t.Fatalf("the metric %s is unreadable: %v", name, err)
	}
	return int(value)
}

func (k *keeper) get(t *testing.T, path string) string {
	r := request{method: "GET", url: k.URL + path, header: http.Header{"Authorization": {"Bearer dev"}}}
	_, body, err := r.fetch(t.Context(), http.DefaultClient)
	noError(t, err)
	return string(body)
}
