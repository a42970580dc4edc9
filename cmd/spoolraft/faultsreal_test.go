package main

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// probe is a request whose real and injected failures are compared.
type probe struct {
	base, path, body string
	headers          []string
}

// sendProbes returns each way of sending, by name.
func sendProbes(api, sqs string) map[string]probe {
	const (
		topicPath = "/v1/spools/default/topics/events"
		items     = `{"items":[{"payload":"a"},{"payload":"b"}]}`
		queue     = `{"QueueUrl":"/000000000000/orders",`
		entries   = queue + `"Entries":[{"Id":"a","MessageBody":"a"},{"Id":"b","MessageBody":"b"}]}`
		topic     = "Version=2010-03-31&TopicArn=arn:aws:sns:us-east-1:000000000000:events&Action="
	)
	form := []string{"Content-Type", "application/x-www-form-urlencoded"}
	action := func(name string, more ...string) []string {
		return append(more, "Content-Type", "application/x-amz-json-1.0", "X-Amz-Target", "AmazonSQS."+name)
	}
	return map[string]probe{
		"send":                {api, queuePath + "/send", "a", nil},
		"batch":               {api, queuePath + "/send-batch", items, nil},
		"binary batch":        {api, queuePath + "/send-batch", "\x01\x01\x01\x02\x00x", []string{"Content-Type", "application/vnd.spoolraft.batch"}},
		"publish":             {api, topicPath + "/publish", "a", nil},
		"publish batch":       {api, topicPath + "/publish-batch", items, nil},
		"SQS send":            {sqs, "/", queue + `"MessageBody":"a"}`, action("SendMessage")},
		"SQS batch":           {sqs, "/", entries, action("SendMessageBatch")},
		"SQS batch of an SDK": {sqs, "/", entries, action("SendMessageBatch", "Amz-Sdk-Invocation-Id", "00000000-0000-4000-8000-000000000001", "Amz-Sdk-Request", "attempt=1")},
		"SNS publish":         {sqs, "/", topic + "Publish&Message=a", form},
		"SNS batch":           {sqs, "/", topic + "PublishBatch&PublishBatchRequestEntries.member.1.Id=a&PublishBatchRequestEntries.member.1.Message=a", form},
	}
}

var requestIDElement = regexp.MustCompile(`<RequestId>[^<]*`)

// record makes the requests at once, and returns what a client could act on in each response.
func record(t *testing.T, probes map[string]probe) map[string]string {
	var (
		mu    sync.Mutex
		calls sync.WaitGroup
	)
	all := make(map[string]string)
	for name, p := range probes {
		calls.Go(func() {
			r, err := callURL(t.Context(), p.base, http.MethodPost, p.path, p.body, p.headers...)
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			all[name] = fmt.Sprintln(r.status, slices.Sorted(maps.Keys(r.header)), r.header["Content-Type"], r.header["X-Amzn-Query-Error"], requestIDElement.ReplaceAllString(r.body, ""))
		})
	}
	calls.Wait()
	return all
}

func TestInjectedFaultsLookLikeRealOnes(t *testing.T) {
	needsProcesses(t)
	t.Parallel()
	members, sqs := newMembers(t), parts.FreeAddress(t)
	node, leader := members[0], members[1]
	node.start("--faults", "--sqs", sqs)
	startAll(t, members[1:])
	node.awaitReady()
	api := "http://" + node.http
	cli := func(line string) {
		t.Helper()
		if r := runCLI(t, nil, append(strings.Fields(line), "--api", api, "--key", "k")...); r.code != 0 {
			t.Fatalf("%s: %+v", line, r)
		}
	}
	call := func(method, path, body string) {
		t.Helper()
		if r, err := node.call(method, path, body); err != nil || r.status/100 != 2 {
			t.Fatalf("%s %s: %+v (%v)", method, path, r, err)
		}
	}
	inject := func(fault string, probes map[string]probe) map[string]string {
		cli("faults add --when before " + fault)
		defer cli("faults clear")
		return record(t, probes)
	}
	// A node responds differently until it has noticed a change, so compare waits for the lasting responses.
	compare := func(what string, injected map[string]string, probes map[string]probe) {
		t.Helper()
		await.UntilState(t, "the responses "+what, func() (bool, string) {
			actual := record(t, probes)
			return maps.Equal(actual, injected), fmt.Sprintf("injected %q\nreal %q", injected, actual)
		})
	}
	node.put(queuePath, `{"recvRateLimit":{"intervalMicros":600000000,"burst":1}}`)
	cli("topic create events")
	cli("topic subscribe events orders")
	call(http.MethodPost, queuePath+"/send-batch", `{"items":[`+strings.Repeat(`{"payload":"a"},`, 999)+`{"payload":"a"}]}`)
	sends := sendProbes(api, "http://"+sqs)
	receives := map[string]probe{"receive": {api, queuePath + "/recv?waitSeconds=0", "", nil}, "batch": {api, queuePath + "/recv-batch?max=2&waitSeconds=0", "", nil}}
	limited, full, suspended := inject("429", receives), inject("507", sends), inject("402", sends)
	unconfirmed, unavailable := inject("500 --per-item", sends), inject("503 --per-item", sends)
	if whole := inject("503", sends); whole["batch"] != whole["send"] {
		t.Errorf("without --per-item, a batch gets %s", whole["batch"])
	}

	call(http.MethodPost, queuePath+"/recv", "")
	compare("at the rate limit", limited, receives)
	call(http.MethodPatch, "/v1/spools/default", `{"maxMessages":1000}`)
	compare("in a full spool", full, sends)
	call(http.MethodPatch, "/v1/spools/default", `{"suspended":true}`)
	compare("in a suspended spool", suspended, sends)
	call(http.MethodPatch, "/v1/spools/default", `{"suspended":false,"maxMessages":0}`)

	// The leader is frozen until the sends are in flight, so that it cannot respond before it is killed. The node
	// may notice first, and then has not passed them on, so the test tries again.
	await.UntilState(t, "sends that are lost with the leader", func() (bool, string) {
		if r := runCLI(t, nil, "cluster", "transfer", leader.id, "--api", api, "--key", "k"); r.code != 0 {
			return false, r.stderr
		}
		record(t, map[string]probe{"send": sends["send"]})
		_ = leader.proc.cmd.Process.Signal(syscall.SIGSTOP)
		responses := make(chan map[string]string, 1)
		go func() { responses <- record(t, sends) }()
		await.UntilState(t, "sends in flight", func() (bool, string) {
			state, _ := node.call(http.MethodGet, "/faults", "")
			return len(responses) > 0 || strings.Contains(state.body, fmt.Sprintf(`"pendingSends":%d`, len(sends))), state.body
		})
		leader.proc.signal(syscall.SIGKILL)
		actual := <-responses
		leader.start()
		leader.awaitReady()
		maps.DeleteFunc(unconfirmed, func(name, injected string) bool { return actual[name] == injected })
		return len(unconfirmed) == 0, fmt.Sprintf("injected, but never seen: %q\nreal %q", unconfirmed, actual)
	})

	for _, m := range members[1:] {
		m.proc.signal(syscall.SIGKILL)
	}
	compare("without a quorum", unavailable, sends)
}
