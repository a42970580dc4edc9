package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// TestContractAtEveryNode sends requests that need the leader to every node, and checks that
// forwarding loses no part of a response.
func TestContractAtEveryNode(t *testing.T) {
	needsProcesses(t)
	members := newCluster(t)
	for _, m := range members {
		t.Run(m.id, func(t *testing.T) {
			c := caller{t, m}
			path := "/v1/spools/default/queues/at-" + m.id
			c.queueLife(path)
			c.messageTimes(path)
			c.drain(path)
			c.deadLetter(path + "-retried")
		})
	}
}

// caller sends requests to one node and tolerates leader changes.
type caller struct {
	t *testing.T
	m *member
}

// want repeats a request until its outcome is known. It fails the test unless the response has one of the
// given statuses.
func (c caller) want(method, path, body string, statuses []int, headers ...string) response {
	c.t.Helper()
	var a response
	await.UntilState(c.t, method+" "+path, func() (bool, string) {
		var err error
		a, err = c.m.call(method, path, body, headers...)
		return err == nil && a.status < 500 && !strings.Contains(a.body, "dedup_in_flight"), a.body
	})
	if !slices.Contains(statuses, a.status) {
		c.t.Fatalf("%s %s: %d %s, want %v", method, path, a.status, a.body, statuses)
	}
	return a
}

func (c caller) queue(a response) (q api.QueueCounts) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(a.body), &q); err != nil {
		c.t.Fatalf("%v: %s", err, a.body)
	}
	if q.Stats.StartedAt.IsZero() || q.Stats.SampledAt.Before(q.Stats.StartedAt) {
		c.t.Errorf("stats: %s", a.body)
	}
	return q
}

func (c caller) queueLife(path string) {
	c.t.Helper()
	c.want("PUT", path, "", []int{201, 409}) // A retry after an unknown outcome can get 409.
	made := c.queue(c.want("GET", path, "", []int{200}))
	if s := made.Settings; s.LeaseTimeoutSeconds != 300 || s.MaxRetries != 10 {
		c.t.Errorf("defaults: %+v", s)
	}
	change := `{"dedupWindowSeconds":3600,"retentionSeconds":60,"leaseTimeoutSeconds":31536000}`
	c.queue(c.want("PATCH", path+"?uid="+made.UID, change, []int{200}))
	for _, call := range [][3]string{{"PATCH", path + "?uid=another", change}, {"DELETE", path + "?mode=force&uid=another", ""}} {
		if a := c.want(call[0], call[1], call[2], []int{412}); !strings.Contains(a.body, `"queue_replaced"`) || !strings.Contains(a.body, made.UID) {
			c.t.Errorf("%s: %s", call[0], a.body)
		}
	}
}

func (c caller) messageTimes(path string) {
	c.t.Helper()
	const delay = "604800" // much longer than the retention
	sent := c.want("POST", path+"/send?handle=true", "later", []int{201}, "Spooler-Delay-Seconds", delay)
	seen := c.want("POST", "/v1/spools/default/inspect", "", []int{200}, "Spooler-Handle", sent.header.Get("Spooler-Handle"))
	if visible, expires := c.time(seen, "Spooler-Message-Visible-At"), c.time(seen, "Spooler-Message-Expires-At"); expires.Sub(visible) != time.Minute {
		c.t.Errorf("visible at %v, expires at %v", visible, expires)
	}
	c.want("POST", "/v1/spools/default/discard", "", []int{204, 410}, "Spooler-Handle", sent.header.Get("Spooler-Handle"))

	var got response
	await.UntilState(c.t, "a message whose length nobody told", func() (bool, string) {
		sent, err := upload(c.t.Context(), "POST", "http://"+c.m.http+path+"/send", io.MultiReader(strings.NewReader("no length")))
		if err != nil || sent.status != 201 {
			return false, fmt.Sprint(err, sent.body)
		}
		got = c.want("POST", path+"/recv?waitSeconds=0", "", []int{200, 204}) // A retry after a lost response can get 204.
		return got.status == 200, "leased by a call whose answer was lost"
	})
	if got.body != "no length" || c.time(got, "Spooler-Message-Created-At").IsZero() || got.header.Get("Spooler-Lease-Remaining-Ms") == "" {
		c.t.Errorf("received %q with %v", got.body, got.header)
	}
	c.want("POST", "/v1/spools/default/ack", "", []int{204, 410}, "Spooler-Lease", got.header.Get("Spooler-Lease"))
}

func (c caller) time(a response, header string) time.Time {
	c.t.Helper()
	at, err := time.Parse(time.RFC3339, a.header.Get(header))
	if err != nil {
		c.t.Errorf("%s: %v", header, err)
	}
	return at
}

// drain checks that a draining queue reports a repeated send as a duplicate, although it
// rejects new sends.
func (c caller) drain(path string) {
	c.t.Helper()
	kept := c.want("POST", path+"/send", "kept", []int{200, 201}, "Spooler-Dedup-String", "kept")
	c.want("DELETE", path+"?mode=drain", "", []int{202})
	again := c.want("POST", path+"/send", "kept", []int{200}, "Spooler-Dedup-String", "kept")
	if id := kept.header.Get("Spooler-Message-Id"); id == "" || again.header.Get("Spooler-Message-Id") != id {
		c.t.Errorf("%q again is %q", id, again.header.Get("Spooler-Message-Id"))
	}
	c.want("POST", path+"/send", "new", []int{409})
}

// deadLetter follows a grouped message from a long poll into the dead-letter queue. Every
// request is one that is safe to retry.
func (c caller) deadLetter(path string) {
	c.t.Helper()
	dead := path + "-dead"
	c.m.put(dead, "")
	c.m.put(path, `{"maxRetries":0,"dedupWindowSeconds":3600,"deadLetterQueue":"`+dead[strings.LastIndex(dead, "/")+1:]+`"}`)
	const receive = "/recv?waitSeconds=10&receiveKey=k"
	var poll sync.WaitGroup
	defer poll.Wait()
	await.UntilState(c.t, "a long poll is counted", func() (bool, string) {
		a := c.want("GET", path, "", []int{200})
		waiting := c.queue(a).Stats.WaitingReceives > 0
		if !waiting { // Start another poll. All polls use the same idempotency key, so they lease the message only once.
			poll.Go(func() { _, _ = c.m.call("POST", path+receive, "") })
		}
		return waiting, a.body
	})
	const attributes = `{"tenant":"acme"}`
	c.want("POST", path+"/send", "x", []int{200, 201}, "Spooler-Dedup-String", "k", "Spooler-Group", "g", "Spooler-Attributes", attributes)
	lease := c.want("POST", path+receive, "", []int{200}).header.Get("Spooler-Lease")
	for range 2 {
		c.want("POST", "/v1/spools/default/nack?repeatable=true", "", []int{204}, "Spooler-Lease", lease, "Spooler-Reason", "no%20stock")
	}
	c.want("POST", path+receive, "", []int{409})
	await.UntilState(c.t, "the dead letter arrives", func() (bool, http.Header) {
		h := c.want("POST", dead+receive, "", []int{200, 204}).header
		return h.Get("Spooler-Group") == "g" && h.Get("Spooler-Attributes") == attributes && strings.Contains(h.Get("Spooler-Moved-From"), `"reason":"no stock"`), h
	})
}
