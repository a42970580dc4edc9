package server

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// site is a cluster at which nodes of any name can start with queue files.
type site struct {
	*testing.T
	member *cluster.Node
	api    *client.Client
	names  []string // of the members
}

type fileTexts = map[string]string

func newSite(t *testing.T) site {
	t.Parallel()
	member := startMember(t)
	api, err := ownAPI(member)
	if err != nil {
		t.Fatal(err)
	}
	return site{t, member, api, []string{"n1", "n2", "n3"}}
}

func (s site) must(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s site) declarer(node string, files fileTexts) *declarer {
	s.Helper()
	read, err := readQueues(queueDirectory(s.T, files), discardLog)
	s.must(nil, err)
	return &declarer{member: s.member, name: node, peers: func() []string { return s.names }, files: read, refused: newRefusedReport(node), logger: discardLog}
}

// start starts a node's declarer, and waits until the node would be ready.
func (s site) start(node string, files fileTexts) *declarer {
	s.Helper()
	d := s.declarer(node, files)
	s.must(nil, d.start(s.Context()))
	await.Until(s.T, node+" is ready", func() bool { return d.ready() == nil })
	return d
}

// restart runs a node's declarer to its end, which it reaches only if no file is refused.
func (s site) restart(node string, files fileTexts) {
	s.Helper()
	d := s.declarer(node, files)
	s.must(nil, d.prepare())
	d.run(s.Context())
}

// contents describes the spool in one line.
func (s site) contents() string {
	s.Helper()
	var all []string
	queues, err := s.api.QueuesCounts(s.Context(), client.List{Limit: 1000})
	s.must(nil, err)
	for _, q := range queues.Items {
		all = append(all, q.Name)
	}
	topics, err := s.api.Topics(s.Context(), client.List{})
	s.must(nil, err)
	for _, t := range topics.Items {
		t, err := s.api.Topic(s.Context(), t.Name)
		s.must(nil, err)
		all = append(all, t.Name+"/")
		for _, sub := range t.Subscriptions {
			all = append(all, t.Name+"/"+sub.Queue)
		}
	}
	schedules, err := s.api.Schedules(s.Context(), client.List{})
	s.must(nil, err)
	for _, schedule := range schedules.Items {
		all = append(all, fmt.Sprintf("%s=%s", schedule.Name, schedule.Payload))
	}
	return strings.Join(all, " ")
}

func (s site) has(when, want string) {
	s.Helper()
	if got := s.contents(); got != want {
		s.Fatalf("%s, the spool has %q, want %q", when, got, want)
	}
}

func (s site) putSchedule(name, payload string) {
	s.Helper()
	s.must(s.api.PutSchedule(s.Context(), name, client.ScheduleSettings{Cron: "@yearly", Queue: "jobs", Payload: []byte(payload)}))
}

func yearly(payload string) string { return "cron: '@yearly'\nqueue: jobs\npayload: " + payload + "\n" }

func warningsOf(d *declarer) string {
	return fmt.Sprint(fileWarnings(map[string]string{d.name: d.refused.addTo(nil)()}))
}

func TestAStartUndoesNoChangeOfAnOperator(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	files := fileTexts{
		"jobs.yaml": "", "old.yaml": "", "audit.yaml": "",
		"events.topic.yaml": "subscriptions: {jobs: , audit: }", "retired.topic.yaml": "subscriptions: {jobs: }",
		"billing.schedule.yaml": yearly("bill"), "report.schedule.yaml": yearly("report"),
	}
	s.restart("n1", files)
	s.has("at first", "audit jobs old events/ events/audit events/jobs retired/ retired/jobs billing=bill report=report")

	s.must(nil, errors.Join(s.api.DeleteQueue(ctx, "old", ""), s.api.Unsubscribe(ctx, "events", "audit"), s.api.DeleteTopic(ctx, "retired", ""), s.api.DeleteSchedule(ctx, "billing")))
	s.putSchedule("invoices", "invoice")
	s.putSchedule("report", "edited")
	const changed = "audit jobs events/ events/jobs invoices=invoice report=edited"
	s.restart("n1", files)
	s.has("after a restart", changed)
	s.restart("n2", files)
	s.has("after a new node has started", changed)

	for name, text := range files {
		files[name] = "\ufeff# Saved again.\r\n" + strings.ReplaceAll(text, "\n", "\r\n")
	}
	s.restart("n1", files)
	s.has("after the files were saved in another way", changed)

	files["late.yaml"] = ""
	files["events.topic.yaml"] = "subscriptions: {jobs: , audit: , late: }"
	files["retired.topic.yaml"] = "subscriptions: {jobs: , late: }"
	s.restart("n1", files)
	s.has("after a queue was added to the files", "audit jobs late events/ events/jobs events/late invoices=invoice report=edited")
}

func TestAScheduleFollowsEachChangeOfItsFileOnce(t *testing.T) {
	s := newSite(t)
	files := func(payload string) fileTexts { return fileTexts{"jobs.yaml": "", "s.schedule.yaml": yearly(payload)} }
	s.restart("n1", files("a"))
	s.restart("n2", files("a"))
	s.must(s.api.PauseSchedule(t.Context(), "s"))
	s.restart("n1", files("b"))
	s.has("after a change", "jobs s=b")
	if got, err := s.api.Schedule(t.Context(), "s"); err != nil || got.State != "paused" {
		t.Errorf("the schedule is %+v, %v, and must stay paused", got, err)
	}
	s.restart("n2", files("a"))
	s.has("after a restart of a node with the earlier file", "jobs s=b")
	s.putSchedule("s", "edited")
	s.restart("n2", files("b"))
	s.has("after the change has reached the last node", "jobs s=edited")
	s.restart("n1", files("a"))
	s.has("after the change was reverted", "jobs s=a")

	s.restart("n1", fileTexts{})
	s.restart("n2", fileTexts{})
	s.has("after the files were removed", "jobs s=a")
	s.must(nil, s.api.DeleteSchedule(t.Context(), "s"))
	s.restart("n2", files("a"))
	s.has("after they were added again", "jobs s=a")
}

func TestARenamedScheduleFileWaitsForTheOldSchedule(t *testing.T) {
	s := newSite(t)
	s.restart("n1", fileTexts{"jobs.yaml": "", "billing.schedule.yaml": yearly("bill")})
	renamed := fileTexts{"jobs.yaml": "", "invoices.schedule.yaml": yearly("bill")}
	for _, state := range []string{"runs", "is paused"} {
		d := s.declarer("n1", renamed)
		s.must(nil, d.prepare())
		s.must(d.round(t.Context()))
		s.has("while the old schedule "+state, "jobs billing=bill")
		if got := warningsOf(d); !strings.Contains(got, "invoices.schedule.yaml (the same schedule exists as billing") {
			t.Errorf("the warnings are %s", got)
		}
		s.must(s.api.PauseSchedule(t.Context(), "billing"))
	}
	s.must(nil, s.api.DeleteSchedule(t.Context(), "billing"))
	s.restart("n1", renamed)
	s.has("after the old schedule was deleted", "jobs invoices=bill")
}

func TestAScheduleThatAnOperatorHasRenamedStaysAway(t *testing.T) {
	s := newSite(t)
	s.must(s.api.CreateQueue(t.Context(), "jobs", client.Settings{}))
	s.putSchedule("invoices", "bill") // as before the cluster kept a record
	files := fileTexts{"jobs.yaml": "", "billing.schedule.yaml": yearly("bill")}
	s.restart("n1", files)
	s.putSchedule("invoices", "edited")
	s.restart("n1", files)
	s.has("after the renamed schedule was changed", "jobs invoices=edited")
}

func TestARemovedMemberKeepsNoFileFromComingBack(t *testing.T) {
	s := newSite(t)
	files := fileTexts{"jobs.yaml": ""}
	s.restart("n1", files)
	s.restart("n2", files)
	s.names = []string{"n1"}
	s.restart("n1", nil)
	s.must(nil, s.api.DeleteQueue(t.Context(), "jobs", ""))
	s.restart("n1", files)
	s.has("after the file was added again", "jobs")
}

func TestARefusedFileDelaysNoOtherAndIsTriedAgain(t *testing.T) {
	s := newSite(t)
	s.must(s.api.UpdateSpool(t.Context(), "default", client.SpoolSettings{MaxQueues: new(int64(1))}))
	s.must(s.api.CreateTopic(t.Context(), "old", client.TopicSettings{}))
	d := s.start("n1", fileTexts{
		"audit.yaml": "", "billing.yaml": "deadLetterQueue: dead", "dead.yaml": "",
		"new.topic.yaml": "subscriptions: {audit: , dead: }", "old.topic.yaml": "subscriptions: {billing: , audit: }", "other.topic.yaml": "subscriptions: {audit: }",
	})
	s.has("at the quota", "audit old/ old/audit other/ other/audit") // A publish to the new topic would miss a queue.
	for _, want := range []string{"n1 cannot apply these queue files: ", "dead.yaml (", "queue_limit", " and 1 more"} {
		if !strings.Contains(warningsOf(d), want) {
			t.Errorf("the warnings lack %q: %s", want, warningsOf(d))
		}
	}

	s.must(nil, s.api.Unsubscribe(t.Context(), "old", "audit"))
	s.must(s.api.UpdateSpool(t.Context(), "default", client.SpoolSettings{MaxQueues: new(int64(0))}))
	await.Until(t, "the warning ends", func() bool { return !strings.Contains(warningsOf(d), "n1") })
	s.has("without the quota", "audit billing dead new/ new/audit new/dead old/ old/billing other/ other/audit")
}

func TestASuspendedSpoolKeepsNoNodeUnready(t *testing.T) {
	s := newSite(t)
	s.must(s.api.UpdateSpool(t.Context(), "default", client.SpoolSettings{Suspended: new(true)}))
	if got := warningsOf(s.start("n1", fileTexts{"jobs.yaml": ""})); !strings.Contains(got, "suspended") {
		t.Errorf("the warnings are %s", got)
	}
}

func TestNodesThatStartTogetherAreAllRecorded(t *testing.T) {
	s := newSite(t)
	files := fileTexts{"jobs.yaml": "", "events.topic.yaml": "subscriptions: {jobs: }", "s.schedule.yaml": yearly("a")}
	for i := range 20 {
		files[fmt.Sprint("q", i, ".yaml")] = "deadLetterQueue: jobs"
	}
	var nodes sync.WaitGroup
	for _, name := range s.names {
		d := s.declarer(name, files)
		s.must(nil, d.prepare())
		nodes.Go(func() { d.run(t.Context()) })
	}
	nodes.Wait()
	r, err := readRecord(t.Context(), s.member)
	s.must(nil, err)
	objects := 0
	for _, shard := range r.shards {
		for key, e := range shard {
			objects++
			if got := slices.Sorted(maps.Keys(e.Nodes)); !slices.Equal(got, s.names) {
				t.Errorf("%s is recorded for %q", key, got)
			}
		}
	}
	if got := len(strings.Fields(s.contents())); objects != 24 || got != 24 {
		t.Errorf("the record has %d objects, and the spool %d", objects, got)
	}
}

// A deployment gives a file's content to the nodes, one at a time and in any order. Meanwhile, nodes restart with
// the files that they have, and new ones copy the files of another.
func TestEachDeploymentIsDeclaredExactlyOnce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		r := &record{shards: map[string]shard{}}
		files := map[string]string{}
		var declared []string
		start := func(node, digest string) {
			c := apply.Content{Object: apply.Object{Kind: "schedule", Name: "s"}, Digest: digest}
			if r.isNew(node, c) {
				declared = append(declared, digest)
			}
			r.note(node, c)
			r.forgetAllBut(node, []apply.Content{c}, slices.Collect(maps.Keys(files)))
			files[node] = digest
		}
		nodes := func() []string { return slices.Sorted(maps.Keys(files)) }
		deploy := func(digest string, to []string) {
			for _, node := range to {
				start(node, digest)
				other := rapid.SampledFrom(nodes()).Draw(t, "other")
				restarted := rapid.SampledFrom([]string{other, fmt.Sprint("new", len(files))}).Draw(t, "restarted")
				start(restarted, files[other])
			}
		}
		want := []string{"a"}
		deploy("a", []string{"n1", "n2", "n3"})
		for range rapid.IntRange(1, 5).Draw(t, "deployments") {
			before := want[len(want)-1]
			next := rapid.SampledFrom([]string{"a", "b", "c"}).Filter(func(d string) bool { return d != before }).Draw(t, "next")
			order := rapid.Permutation(nodes()).Draw(t, "order")
			deploy(next, order[:1])
			want = append(want, next)
			if rapid.Bool().Draw(t, "aborted") {
				next = before
				want = append(want, next)
			}
			for _, node := range nodes() {
				start(node, next)
			}
		}
		if !slices.Equal(declared, want) {
			t.Fatalf("the nodes declared %q, want %q", declared, want)
		}
	})
}

// Another digest would make every file look changed after an upgrade.
func TestTheStoredDigestsStayTheSame(t *testing.T) {
	files, err := readQueues(queueDirectory(t, fileTexts{
		"jobs.yaml":       "{maxRetries: 3, deadLetterQueue: dead, retryBackoff: {initialSeconds: 1, maxSeconds: 9}, recvRateLimit: {intervalMicros: 10, burst: 2}, coalesce: throttle}",
		"t.topic.yaml":    "subscriptions: {jobs: {filter: {type: [paid], amount: [1]}}}",
		"s.schedule.yaml": yearly("a") + "startAt: 2030-01-01T00:00:00Z\nattributes: {b: c}",
	}), discardLog)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range apply.Contents(files) {
		name, key := placeOf(c.Object)
		got = append(got, name+" "+key+" "+c.Digest)
	}
	want := []string{"7b queue jobs 09c9c098b6351aa7", "5b topic t 0e78e5a84e78b91d", "a4 subscription t/jobs 6aba245457bb24e4", "71 schedule s cf4fe2333c4997be"}
	if !slices.Equal(got, want) {
		t.Errorf("got %#v", got)
	}
}
