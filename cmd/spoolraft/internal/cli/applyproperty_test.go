package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// configuration is what files can declare in a spool.
type configuration struct {
	Queues        map[string]client.AppliedSettings
	Topics        map[string]client.AppliedTopicSettings
	Subscriptions map[string]client.Subscription
	Schedules     map[string]client.ScheduleSettings
}

func (c configuration) text() string {
	text, _ := json.Marshal(c)
	return string(text)
}

func (s shell) configuration(spool string) configuration {
	c := configuration{map[string]client.AppliedSettings{}, map[string]client.AppliedTopicSettings{}, map[string]client.Subscription{}, map[string]client.ScheduleSettings{}}
	api, _ := client.New(client.Config{Nodes: []string{s.url}, Key: "k", Spool: spool})
	queues, queuesErr := api.Queues(s.t.Context(), client.List{})
	topics, topicsErr := api.Topics(s.t.Context(), client.List{})
	schedules, schedulesErr := api.Schedules(s.t.Context(), client.List{})
	for _, q := range queues.Items {
		c.Queues[q.Name] = q.Settings
	}
	for _, listed := range topics.Items {
		topic, err := api.Topic(s.t.Context(), listed.Name)
		c.Topics[topic.Name], topicsErr = topic.Settings, errors.Join(topicsErr, err)
		for _, subscription := range topic.Subscriptions {
			c.Subscriptions[topic.Name+"/"+subscription.Queue] = subscription
		}
	}
	for _, schedule := range schedules.Items {
		c.Schedules[schedule.Name] = schedule.ScheduleSettings
	}
	if err := errors.Join(queuesErr, topicsErr, schedulesErr); err != nil {
		s.t.Error(err)
	}
	return c
}

// generateFiles draws from few names and values, so that two directories have much in common.
func generateFiles(r *rand.Rand) queueFiles {
	oneOf := func(texts ...string) string { return texts[r.IntN(len(texts))] }
	maybe := func(texts ...string) string { return oneOf("", oneOf(texts...)+"\n") }
	files, queues, targets := queueFiles{}, []string{}, []string{}
	for _, i := range r.Perm(4)[:1+r.IntN(4)] {
		name := fmt.Sprint("q", i)
		files[name] = maybe("maxRetries: 0", "maxRetries: 10") + maybe("leaseTimeoutSeconds: 0") + maybe("dedupWindowSeconds: 5", "dedupWindowSeconds: 9") +
			maybe("retentionSeconds: 60", "retentionSeconds: 999999") + maybe("recvRateLimit: {intervalMicros: 5, burst: 2}", "recvRateLimit: null") +
			maybe("retryBackoff: {initialSeconds: 1, maxSeconds: 2}") + maybe("unlimitedRetries: true") + maybe("tenantConcurrency: 2") +
			maybe("resultRetentionSeconds: 60")
		if len(queues) > 0 {
			files[name] += maybe(maybe("deadLetterExpired: true") + "deadLetterQueue: " + oneOf(queues...))
		}
		queues, targets = append(queues, name), append(targets, "queue: "+name)
	}
	if r.IntN(2) == 0 {
		files["coalescing"] = "coalesce: debounce\ndeadLetterQueue: " + oneOf(queues...)
	}
	for _, i := range r.Perm(2)[:r.IntN(3)] {
		text := maybe("dedupWindowSeconds: 0", "dedupWindowSeconds: 9") + maybe("requireMatch: true") + "subscriptions:\n"
		for n, queue := range queues {
			options := maybe("    filter: {a: [x]}", `    filter: {a: [{numeric: ["<", 1.50]}]}`, "    filter: {}") +
				maybe("    filterOn: payload", "    filterOn: attributes") + maybe("    snsEnvelope: true") + maybe("    unordered: true")
			if n > 0 {
				options += maybe("    deadLetterQueue: " + queues[0])
			}
			text += maybe("  " + queue + ":\n" + options)
		}
		files[fmt.Sprint("q", i, ".topic")], targets = text, append(targets, fmt.Sprint("topic: q", i))
	}
	for job := range r.IntN(3) { // A job has one of two names, and its delay identifies it.
		target, payload := oneOf(targets...), maybe("payload: <é>", "payloadBase64: /w==", "payload: ''")
		if mayBeFiltered := strings.HasPrefix(target, "topic"); mayBeFiltered {
			payload = "payload: '{}'\n"
		}
		files[fmt.Sprint(oneOf("a", "b"), job, ".schedule")] = fmt.Sprintf("cron: 0 0 29 2 *\ndelaySeconds: %d\n%s\n", job, target) +
			maybe("timeZone: Asia/Tokyo") + maybe("missed: all") + payload +
			maybe("attributes: {a: b}", "attributes: {}") + maybe("group: g", "priority: 3") + maybe("tenant: t")
	}
	return files
}

// checkOnTheWay checks a configuration that a spool has between two others.
func (c configuration) checkOnTheWay(t *testing.T, from, to configuration) {
	for name := range to.Subscriptions {
		topic, _, _ := strings.Cut(name, "/")
		_, stays := from.Subscriptions[name]
		_, topicIsOld := from.Topics[topic]
		_, topicExists := c.Topics[topic]
		if isDue := stays || topicExists && !topicIsOld; isDue && c.Subscriptions[name].State != "active" {
			t.Errorf("a publish would miss %s", name)
		}
	}
	for name, s := range c.Subscriptions {
		if s.State != "active" {
			t.Errorf("the subscription %s has no queue", name)
		}
	}
	jobs := map[int]bool{}
	for name, s := range c.Schedules {
		_, hasQueue := c.Queues[s.Queue]
		if _, hasTopic := c.Topics[s.Topic]; jobs[s.DelaySeconds] || !hasQueue && !hasTopic {
			t.Errorf("the schedule %s runs twice or has no target: %s", name, c.text())
		}
		jobs[s.DelaySeconds] = true
	}
}

// intercepted returns a shell whose changes pass through a function, which may forward them.
func (s shell) intercepted(change func(forward func())) shell {
	target, _ := url.Parse(s.url)
	node := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if forward := func() { node.ServeHTTP(w, r) }; r.Method == http.MethodGet {
			forward()
		} else {
			change(forward)
		}
	}))
	s.t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func TestApplyConvergesAfterAnInterruption(t *testing.T) {
	t.Parallel()
	node := newShell(t)
	for seed := range testtier.Cases(8, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, r := shell{t: t, url: node.url}, rand.New(rand.NewPCG(uint64(seed), 0))
			first, second := generateFiles(r), generateFiles(r)
			used, fresh := fmt.Sprint("used", seed), fmt.Sprint("fresh", seed)
			for spool, files := range map[string]queueFiles{used: first, fresh: second} {
				s.ok("spool create " + spool)
				s.applies(files, "--spool "+spool, exit.Done)
			}
			from, want, flags := s.configuration(used), s.configuration(fresh), "--prune --force --spool "+used
			var plan apply.Plan
			if err := json.Unmarshal([]byte(s.ok("apply --dry-run --json "+flags, second.write(t))), &plan); err != nil {
				t.Fatal(err)
			}

			var requests atomic.Int64
			lostStep, takesEffect := 1+r.Int64N(int64(len(plan.Steps))), r.IntN(2) == 0
			watched := s.intercepted(func(forward func()) {
				lost := requests.Add(1) == lostStep
				if !lost || takesEffect {
					forward()
					s.configuration(used).checkOnTheWay(t, from, want)
				}
				if lost {
					panic(http.ErrAbortHandler)
				}
			})
			watched.applies(second, flags, exit.Unknown, "the command again")
			watched.applies(second, flags, exit.Done)
			if got := s.configuration(used); got.text() != want.text() {
				t.Errorf("got  %s\nwant %s", got.text(), want.text())
			}
			s.applies(second, "--check "+flags, exit.Done)
		})
	}
}
