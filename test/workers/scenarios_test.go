package workers

import (
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

var stops = flag.Int("stops", 5, "how often each worker is stopped under load")

// target is the cluster that a scenario runs against.
type target []*parts.Node

func TestWorkers(t *testing.T) {
	testtier.Need(t, testtier.CI, "starts processes")
	binary := parts.Build(t)
	var release string
	if testtier.Runs(testtier.All) {
		parts.NeedRelease(t)
		var err error
		release, err = parts.BuildRelease(t.TempDir())
		must(t, err)
	}
	kinds := workerKinds(t, binary)
	all := together{t: t}
	defer all.Wait()

	shared := func(name, binary string, size int) {
		all.run(name, func(t *testing.T) {
			on := target(parts.StartClusterOf(t, binary, size, "--faults"))
			each := together{t: t}
			defer each.Wait()
			for _, k := range kinds {
				for name, scenario := range map[string]func(*testing.T, kind, target){
					"outage": outage, "poison": poison, "lost-responses": lostResponses, "stops": stopsUnderLoad,
					"drain": drainDeadline, "suspension": suspension, "renewals": sharedRenewals, "crash": crashFailsOnlyWhatRan,
				} {
					each.runInTurn(name+"/"+k.name, func(t *testing.T) { scenario(t, k, on) })
				}
				if binary == release { // The remaining scenarios depend on the worker more than on the server.
					continue
				}
				for name, scenario := range map[string]func(*testing.T, kind, target){
					"invalid-lease": invalidLease, "idle-slots": idleSlots, "connections": connectionsAreReused,
					"slow-download": slowDownload, "stop-during-download": stopDuringDownload, "stop-during-refill": stopDuringRefill,
					"cannot-work": cannotWork, "fatal": fatalMessage,
					"hanging-tenant": hangingTenant, "hanging-first-job": hangingFirstJob, "urgent-first": urgentFirst,
					"packet-loss": packetLoss, "gateway-error": gatewayError, "frozen": frozenDuringPoll, "short-freeze": shortFreeze,
					"slow-jobs": slowJobsGetNothingAhead, "deleted-customer": deletedCustomer,
					"brief-lease": briefThenFull, "purge": purgeStopsTheHandler, "long-job": longJobIsLogged, "long-last-attempt": longLastAttempt,
				} {
					each.runInTurn(name+"/"+k.name, func(t *testing.T) { scenario(t, k, on) })
				}
				if k.name != "shell" { // On a busy machine, no command is fast enough.
					each.runInTurn("prefetch/"+k.name, func(t *testing.T) { prefetchedMessagesReturn(t, k, on) })
				}
				if k.name == urlKind {
					each.runInTurn("broken-service/"+k.name, func(t *testing.T) { brokenService(t, k, on) })
					each.runInTurn("retry-after/"+k.name, func(t *testing.T) { retryAfter(t, k, on) })
					each.runInTurn("rejected-messages/"+k.name, func(t *testing.T) { rejectedMessages(t, k, on) })
					each.runInTurn("refused-tenant/"+k.name, func(t *testing.T) { refusedTenant(t, k, on) })
				}
				if k.name != urlKind {
					each.runInTurn("default-nginx/"+k.name, func(t *testing.T) { behindDefaultNginx(t, k, on) })
				}
				if k.name != urlKind && k.name != "shell" {
					each.runInTurn("own-settlement/"+k.name, func(t *testing.T) { ownSettlement(t, k, on) })
					each.runInTurn("own-postponement/"+k.name, func(t *testing.T) { ownPostponement(t, k, on) })
					each.runInTurn("not-now/"+k.name, func(t *testing.T) { notNow(t, k, on) })
					each.runInTurn("full-spool/"+k.name, func(t *testing.T) { fullSpool(t, k, on) })
				}
				if k.name != "go" { // The Go Consumer leaves signal handling to the program that uses it.
					each.runInTurn("second-signal/"+k.name, func(t *testing.T) { secondSignal(t, k, on) })
				}
			}
		})
	}
	shared("current", binary, 3)
	if release != "" {
		shared("released", release, 1)
		all.run("rolling-upgrade", func(t *testing.T) { rollingRestart(t, kinds, release, binary) })
	}
	all.run("rolling-restart", func(t *testing.T) { rollingRestart(t, kinds, binary, binary) })
	all.run("hung-node", func(t *testing.T) { hungNode(t, kinds, binary) })
	all.run("command", func(t *testing.T) { testCommand(t, binary) })
}

// outage checks that with default settings, no message fails while the handler's database is
// down for three seconds.
func outage(t *testing.T, k kind, on target) {
	s, orders := newSite(t, k, on, client.Settings{}), numbered(0, 100)
	s.send(orders...)
	s.touch("down")
	worker := s.start("--concurrency", "8")
	attempts := 100
	if k.name == urlKind { // This worker recognizes the outage, and then uses retries only slowly.
		attempts = 10
	}
	s.awaitLines("start ", attempts)
	time.Sleep(3 * time.Second) // This is the duration of the outage.
	// Three seconds may not be enough on a slow machine, so extend the outage until the queue's counts show
	// that messages are backing off or have failed.
	s.await("messages back off or fail", func(c client.Counts) bool { return c.Delayed > 0 || c.Failed > 0 })
	must(t, os.Remove(filepath.Join(s.dir, "down")))
	stats := s.awaitIdle()
	worker.stop()
	t.Logf("%d of 100 failed, after %d nacks", stats.FailedTotal, stats.NackedTotal)
	if k.name == urlKind && stats.NackedTotal >= 100 {
		t.Error("the outage cost every message a retry")
	}
	if stats.FailedTotal != 0 || stats.AckedTotal != 100 || stats.NackedTotal < int64(attempts) {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	s.wantOnce("done ", orders...)
}

// poison checks a message whose handler crashes, hangs or fails permanently. Such a message must affect no
// other message, and must get its own failure reason.
func poison(t *testing.T, k kind, on target) {
	s, orders := newSite(t, k, on, client.Settings{MaxRetries: new(1)}), numbered(0, 7)
	s.send("poison", "invalid", "stuck")
	s.send(orders...)
	worker := s.start("--concurrency", "8", "--timeout", "5")
	stats := s.awaitIdle()
	worker.stop()
	s.wantOnce("start ", append(orders, "poison", "poison", "invalid", "stuck", "stuck")...)
	failed := s.messages("failed")
	if stats.AckedTotal != 7 || len(failed) != 3 {
		t.Fatalf("the queue is %+v", stats.Stats)
	}
	for i, want := range []struct{ by, reason string }{{"nack", "unexpected payload"}, {"fail", "no such customer"}, {"nack", "timed out"}} {
		if m := failed[i]; m.FailedBy != want.by || !strings.Contains(m.Reason, want.reason) {
			t.Errorf("message %d failed by %s with the reason %q, want %+v", i, m.FailedBy, m.Reason, want)
		}
	}
}

// fatalMessage checks that a message which kills its worker each time is the only one that fails.
func fatalMessage(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(4), MaxRetries: new(1)})
	s.send("brief 1", "brief 2", "fatal", "brief 3", "brief 4")
	worker := s.start("--concurrency", "8")
	stats := s.await("every message is settled", func(c client.Counts) bool {
		select {
		case <-worker.exited:
			worker = s.start("--concurrency", "8")
		default:
		}
		return c.Total == c.Failed
	})
	if stats.AckedTotal != 4 || stats.Failed != 1 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

// hangingTenant checks that a tenant whose jobs never end leaves one of two slots to another tenant.
func hangingTenant(t *testing.T, k kind, on target) {
	const orders = 80 // more than the turns after which a waiting tenant is served regardless of its share
	s := newSite(t, k, on, client.Settings{})
	s.sendAs("well", numbered(0, orders)...)
	s.sendAs("hung", "wait 1", "wait 2", "wait 3")
	worker := s.start("--concurrency", "2")
	s.awaitLines("done ", orders)
	s.awaitLines("start wait", 2) // Alone, it gets both slots.
	s.touch("go")
	s.awaitIdle()
	worker.stop()
}

// hangingFirstJob checks that the server recognizes a worker. A program that had left its first lease to expire
// would make the same receives as these two, and would get that tenant's next message.
func hangingFirstJob(t *testing.T, k kind, on target) {
	const orders = 10
	s := newSite(t, k, on, client.Settings{})
	s.sendAs("hung", "wait 1", "wait 2")
	s.sendAs("well", numbered(0, orders)...)
	first := s.start("--concurrency", "1")
	s.awaitLines("start wait", 1)
	second := s.start("--concurrency", "1")
	s.awaitLines("done ", orders)
	s.touch("go")
	s.awaitIdle()
	first.stop()
	second.stop()
}

// lostResponses checks that each message is processed once although responses are lost. The worker must get
// the messages of a lost receive response without waiting for their leases to expire.
func lostResponses(t *testing.T, k kind, on target) {
	s, orders := newSite(t, k, on, client.Settings{MaxRetries: new(0)}), numbered(0, 40)
	s.send(orders...)
	for _, node := range s.nodes {
		for _, operation := range []string{"receives", "settlements"} {
			for _, fault := range []string{"drop", "502"} {
				rule := client.FaultRule{Fault: fault, Operation: operation, Spool: s.spool, Probability: 0.2, Count: 10, Seed: new(uint32(len(fault)))}
				_, err := connect(t, s.spool, node).AddFault(t.Context(), rule)
				must(t, err)
			}
		}
	}
	// A worker that fills every batch makes so few receives that the rules above may spare them all.
	_, err := connect(t, s.spool, s.nodes[0]).AddFault(t.Context(), client.FaultRule{Fault: "drop", Operation: "receives", Spool: s.spool, Count: 1})
	must(t, err)
	worker := s.start("--concurrency", "4")
	stats := s.awaitIdle()
	worker.stop()
	s.wantOnce("start ", orders...)
	if stats.AckedTotal != 40 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	hidden := map[bool]uint64{} // counts of lost responses: true for receives, false for settlements
	for _, node := range s.nodes {
		rules, err := connect(t, s.spool, node).Faults(t.Context())
		must(t, err)
		for _, rule := range rules {
			if rule.Spool == s.spool {
				hidden[strings.HasPrefix(rule.Operation, "receive")] += rule.HiddenSuccesses
			}
		}
	}
	t.Logf("the responses of %d receives and %d settlements were lost", hidden[true], hidden[false])
	if hidden[true] == 0 || hidden[false] == 0 {
		t.Error("the scenario tested nothing")
	}
}

// stopsUnderLoad checks that a clean stop leaves no message leased, and that no message is
// processed twice.
func stopsUnderLoad(t *testing.T, k kind, on target) {
	const backlog = 500
	s := newSite(t, k, on, client.Settings{})
	var stats client.Counts
	for stop := range *stops {
		s.send(numbered(int(stats.AddedTotal), backlog-int(stats.Total))...)
		s.nodes = append(s.nodes[1:], s.nodes[0]) // Workers connect to the leader and the followers in turn.
		worker := s.start("--concurrency", "8")
		s.awaitLines("done ", int(stats.AckedTotal)+10)
		worker.stop()
		if stats = s.stats(); stats.Pending != 0 || stats.NackedTotal != 0 {
			t.Fatalf("after stop %d the queue is %+v", stop+1, stats.Stats)
		}
	}
	t.Logf("%d stops: %d acked, %d released, %d stranded", *stops, stats.AckedTotal, stats.ReleasedTotal, stats.Pending)
	started := s.out.lines("start ")
	if distinct := slices.Compact(slices.Sorted(slices.Values(started))); len(distinct) != len(started) || len(started) != int(stats.AckedTotal) {
		t.Errorf("%d handler calls for %d messages, of which %d were acked", len(started), len(distinct), stats.AckedTotal)
	}
}

// drainDeadline checks that a stopping worker releases its unfinished messages when --drain-timeout ends,
// even if their handler ignores the cancellation. The release must not count as a retry.
func drainDeadline(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	s.send("wait", "stuck")
	worker := s.start("--concurrency", "3", "--drain-timeout", "1")
	s.awaitLines("start ", 2)
	worker.stop()
	if stats := s.stats(); stats.Visible != 2 || stats.NackedTotal != 0 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

// secondSignal checks that a second signal stops a worker immediately, and that the worker
// still releases its messages.
func secondSignal(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	s.send("wait", "stuck")
	worker := s.start("--concurrency", "2", "--drain-timeout", "600")
	s.awaitLines("start ", 2)
	worker.signal(syscall.SIGTERM)
	go func() { // Keep signaling, because signals that arrive together count as one.
		for worker.cmd.Process.Signal(syscall.SIGTERM) == nil {
			time.Sleep(pollEvery)
		}
	}()
	if state := worker.wait(); state.Success() {
		t.Errorf("the worker ended with %v", state)
	}
	if stats := s.await("both messages are released", func(c client.Counts) bool { return c.Pending == 0 }); stats.Visible != 2 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
}

// suspension checks that a worker survives a rate limit and the suspension of its spool (the namespace
// that holds its queue). After the suspension, the worker must ack the messages that it finished while the
// spool was suspended.
func suspension(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0), RecvRateLimit: &client.RateLimit{IntervalMicros: 200_000, Burst: 1}})
	s.send("wait")
	worker := s.start("--concurrency", "2")
	s.awaitLines("start ", 1)
	suspend := func(suspended bool) {
		_, err := s.UpdateSpool(t.Context(), s.spool, client.SpoolSettings{Suspended: &suspended})
		must(t, err)
	}
	suspend(true)
	s.touch("go")
	s.awaitLines("done ", 1)
	worker.awaitLog("account_suspended")
	suspend(false)
	s.send(numbered(0, 10)...)
	if stats := s.awaitIdle(); stats.AckedTotal != 11 {
		t.Errorf("the queue is %+v", stats.Stats)
	}
	worker.stop()
}

// cannotWork checks that a worker whose receives are rejected says so while its last job still runs, and then
// exits with an error.
func cannotWork(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{LeaseTimeoutSeconds: new(3600)})
	s.proxy(func(r *http.Request) {
		if len(s.out.lines("start ")) > 0 {
			r.URL.Path = strings.Replace(r.URL.Path, "/queues/q/", "/queues/missing/", 1)
		}
	})
	s.send("wait")
	worker := s.start("--concurrency", "2", "--drain-timeout", "3600")
	worker.awaitLog("queue_not_found")
	s.touch("go")
	if state, stats := worker.wait(), s.stats(); state.Success() || stats.AckedTotal != 1 {
		t.Errorf("the worker ended with %v, and the queue is %+v", state, stats.Stats)
	}
}

// longJob is a worker whose handler runs for longer than one lease. The queue allows no retries, so the
// message fails if the worker lets the lease expire.
type longJob struct {
	*site
	worker *process
}

func startLongJobs(t *testing.T, kinds []kind, nodes []*parts.Node) (jobs []longJob) {
	for _, k := range kinds {
		s := newSite(t, k, nodes, client.Settings{LeaseTimeoutSeconds: new(15), MaxRetries: new(0)})
		s.send("wait")
		jobs = append(jobs, longJob{s, s.start()})
	}
	for _, job := range jobs {
		job.awaitLines("start ", 1)
	}
	return jobs
}

// outlastLeases waits until every job has run past the end of its current lease.
func outlastLeases(jobs []longJob) {
	var end time.Time
	for _, job := range jobs {
		for _, m := range job.messages("pending") {
			if m.LeaseExpiresAt.After(end) {
				end = m.LeaseExpiresAt
			}
		}
	}
	jobs[0].await("the lease would have expired", func(c client.Counts) bool { return c.SampledAt.After(end) })
}

// finishLongJobs checks that each job ran once, and that its worker continues with new messages.
func finishLongJobs(t *testing.T, jobs []longJob) {
	each := together{t: t}
	defer each.Wait()
	for _, job := range jobs {
		each.run(job.kind.name, func(t *testing.T) {
			job.t, job.worker.t = t, t
			job.touch("go")
			job.send(append(numbered(0, 3), "invalid")...)
			stats := job.awaitIdle()
			job.worker.stop()
			job.wantOnce("start ", append(numbered(0, 3), "wait", "invalid")...)
			if failed := job.messages("failed"); stats.AckedTotal != 4 || len(failed) != 1 || !strings.Contains(failed[0].Reason, "no such customer") {
				t.Errorf("the queue is %+v, and the failed messages are %+v", stats.Stats, failed)
			}
		})
	}
}

// rollingRestart checks that a long job keeps its lease while every node restarts, possibly
// with a newer binary.
func rollingRestart(t *testing.T, kinds []kind, before, after string) {
	nodes := parts.StartClusterOf(t, before, 3)
	jobs := startLongJobs(t, kinds, nodes)
	for _, node := range nodes {
		node.Binary = after
		node.Restart(t)
		// If after is a newer binary than before, these new workers connect to a cluster that is only partly
		// upgraded until the last node has restarted.
		for _, k := range kinds {
			s := newSite(t, k, []*parts.Node{node}, client.Settings{MaxRetries: new(0)})
			s.send("invalid", "order")
			worker := s.start()
			if stats := s.awaitIdle(); stats.AckedTotal != 1 || stats.Failed != 1 || stats.NackedTotal != 0 {
				t.Errorf("%s, after the restart of %s: the queue is %+v", k.name, node.Name, stats.Stats)
			}
			must(t, worker.cmd.Process.Kill())
		}
	}
	outlastLeases(jobs)
	finishLongJobs(t, jobs)
}

// hungNode connects workers to the leader, and then makes the leader stop responding. The workers must
// renew leases and receive messages through the other nodes.
func hungNode(t *testing.T, kinds []kind, binary string) {
	nodes := parts.StartClusterOf(t, binary, 3)
	cluster, err := connect(t, "", parts.URLs(nodes)...).Cluster(t.Context())
	must(t, err)
	leader := max(0, slices.IndexFunc(nodes, func(n *parts.Node) bool { return n.Name == cluster.Leader }))
	nodes[0], nodes[leader] = nodes[leader], nodes[0]
	jobs := startLongJobs(t, kinds, nodes)
	var idle []longJob
	for _, k := range kinds {
		s := newSite(t, k, nodes, client.Settings{MaxRetries: new(0)})
		idle = append(idle, longJob{s, s.start()})
		s.send("order 0")
	}
	for _, job := range idle {
		job.awaitIdle()
	}

	nodes[0].Signal(t, syscall.SIGSTOP)
	for _, job := range slices.Concat(jobs, idle) {
		job.Client = connect(t, job.spool, parts.URLs(nodes[1:])...)
	}
	for _, job := range idle {
		job.send("wait")
	}
	outlastLeases(jobs)
	both := together{t: t}
	defer both.Wait()
	both.run("renewing", func(t *testing.T) { finishLongJobs(t, jobs) })
	both.run("receiving", func(t *testing.T) { finishLongJobs(t, idle) })
}
