package coalescing

import (
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// Each case is one that the users of another job queue have reported.
func TestReportsAboutOtherQueues(t *testing.T) {
	runAll(t, map[string]func(queue){
		"a request during a run":          requestDuringARun,
		"a retry beside its successor":    retryBesideItsSuccessor,
		"a deleted job":                   deletedJob,
		"a failed job":                    failedJob,
		"a manual retry beside a new job": manualRetryBesideANewJob,
		"constant requests":               constantRequests,
		"a long debounce":                 longDebounce,
		"two kinds of job with one name":  twoKindsWithOneName,
	})
}

// https://github.com/taskforcesh/bullmq/issues/3427 and https://github.com/riverqueue/river/issues/1183
func requestDuringARun(q queue) {
	q.send("doc", "v1")
	running := q.start("v1")
	q.send("doc", "v2")
	q.send("doc", "v3")
	q.runs()
	must(q.T, q.c.Ack(q.Context(), running))
	q.runs("v3")
}

// https://github.com/timgit/pg-boss/issues/535 and https://github.com/oban-bg/oban/issues/1416
func retryBesideItsSuccessor(q queue) {
	q.send("doc", "v1")
	running := q.start("v1")
	q.send("doc", "v2")
	q.send("other", "unrelated")
	must(q.T, q.c.Nack(q.Context(), running))
	q.send("doc", "v3")
	q.runs("v1", "v3", "unrelated")
}

// https://github.com/sidekiq/sidekiq/issues/5917
func deletedJob(q queue) {
	q.sendIn(time.Hour, "doc", "v1")
	_, err := q.c.CancelGroup(q.Context(), q.name, "doc")
	must(q.T, err)
	q.send("doc", "v2")
	q.runs("v2")
}

// https://github.com/hibiken/asynq/issues/492
func failedJob(q queue) {
	q.send("doc", "v1")
	for _, next := range []string{"v2", "v3"} { // New requests must not give the broken job new retries.
		must(q.T, q.c.Nack(q.Context(), q.start("v1")))
		q.send("doc", next)
	}
	q.awaitDeadLetter()
	q.runs("v3")
}

// https://github.com/riverqueue/riverui/issues/622
func manualRetryBesideANewJob(q queue) {
	q.send("doc", "v1")
	must(q.T, q.c.Fail(q.Context(), q.start("v1")))
	q.awaitDeadLetter()
	q.send("doc", "v2")
	_, err := q.c.OpenJob(q.Context(), q.dead, client.Job{ID: "redrive", Action: "move", ToOrigin: true})
	must(q.T, err)
	await.UntilState(q, "the redrive", func() (bool, client.Job) {
		job, err := q.c.Job(q.Context(), q.dead, "redrive")
		return err == nil && job.Status == "done" && job.Done == 1, job
	})
	q.runs("v2")
}

// https://github.com/triggerdotdev/trigger.dev/pull/2984
func constantRequests(q queue) {
	await.Until(q, "a run between the requests", func() bool {
		q.sendIn(time.Second, "doc", "again")
		d, err := q.c.Receive(q.Context(), q.name, 0)
		must(q.T, err)
		return d != nil
	})
	q.awaitReplaced(1)
}

// https://github.com/triggerdotdev/trigger.dev/pull/4521
func longDebounce(q queue) {
	q = q.another("debounce")
	q.sendIn(12*time.Hour, "doc", "v1")
	first := q.onlyDueAt()
	q.sendIn(7*24*time.Hour, "doc", "v2")
	if postponed := q.onlyDueAt().Sub(first); postponed < 156*time.Hour {
		q.Errorf("the job was postponed by %v, want six and a half days", postponed)
	}
}

// https://github.com/graphile/worker/issues/312. This happens here too, unless the group names the kind.
func twoKindsWithOneName(q queue) {
	q.send("7", "index")
	q.send("7", "mail")
	q.runs("mail")
	q.send("index:7", "index")
	q.send("mail:7", "mail")
	q.runs("index", "mail")
}
