package sqsspeed

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/internal/filler"
	"github.com/spoolraft/spoolraft/test/parts"
)

var (
	clients  = flag.Int("clients", 64, "concurrent clients")
	rounds   = flag.Int("rounds", 5, "rounds, each of which measures both APIs")
	duration = flag.Duration("round", 2*time.Second, "time for one API in one round")
	size     = flag.Int("size", 256, "bytes of a message")
)

const apiKey = "benchmark-key-0123456789"

// node holds the addresses of a node's two APIs, and the client that calls them.
type node struct {
	native, sqs       string
	http              *http.Client
	signer, snsSigner *parts.Signer
}

func startCluster(b *testing.B) []node {
	dir := b.TempDir()
	keys, masters := filepath.Join(dir, "keys"), filepath.Join(dir, "masters")
	must(b, os.WriteFile(keys, []byte(apiKey+" name=benchmark\n"), 0o600))
	must(b, os.WriteFile(masters, []byte(base64.StdEncoding.EncodeToString(make([]byte, 32))), 0o600))
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: *clients}}
	var nodes []node
	for _, n := range parts.StartCluster(b, 3) {
		address := parts.FreeAddress(b)
		n.Flags = []string{"--insecure-any-key=false", "--keys", keys, "--sqs-keys", masters, "--sqs", address}
		n.Restart(b)
		nodes = append(nodes, node{native: n.URL, sqs: "http://" + address, http: client})
	}
	_, body, err := nodes[0].callNative(http.MethodGet, "/v1/key/sqs", "")
	must(b, err)
	var pair struct{ AccessKeyID, SecretAccessKey string }
	must(b, json.Unmarshal(body, &pair))
	for i := range nodes {
		nodes[i].signer = parts.NewSigner(pair.AccessKeyID, pair.SecretAccessKey, time.Now())
		nodes[i].snsSigner = parts.NewSignerFor("sns", pair.AccessKeyID, pair.SecretAccessKey, time.Now())
	}
	return nodes
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (n node) do(r *http.Request) (http.Header, []byte, error) {
	response, err := n.http.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s: %s", r.URL, response.Status, body)
	}
	return response.Header, body, err
}

func (n node) callNative(method, path, body string, header ...string) (http.Header, []byte, error) {
	r, err := http.NewRequest(method, n.native+path, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	r.Header.Set("Authorization", "Bearer "+apiKey)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return n.do(r)
}

func (n node) callSQS(action, body string) ([]byte, error) {
	return n.callAWS(n.signer, http.Header{"Content-Type": {"application/x-amz-json-1.0"}, "X-Amz-Target": {"AmazonSQS." + action}}, body)
}

// callSNS calls an SNS action on the topic that has the same name as the queue.
func (n node) callSNS(action, queue, parameters string) error {
	body := "Action=" + action + "&Version=2010-03-31&TopicArn=arn%3Aaws%3Asns%3Aus-east-1%3A000000000000%3A" + queue + parameters
	_, err := n.callAWS(n.snsSigner, http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, body)
	return err
}

// callAWS sends a signed request. It adds the invocation id and attempt headers, as an SDK does, so that
// the server does the work of deduplicating retries for every send.
func (n node) callAWS(signer *parts.Signer, header http.Header, body string) ([]byte, error) {
	r, err := http.NewRequest(http.MethodPost, n.sqs+"/", strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	header["Amz-Sdk-Invocation-Id"], header["Amz-Sdk-Request"] = []string{newID()}, []string{"attempt=1; max=3"}
	r.Header = header
	signer.Sign(r, body)
	_, response, err := n.do(r)
	return response, err
}

func newID() string {
	return fmt.Sprintf("%08x-0000-4000-8000-%012x", rand.Uint32(), rand.Uint64N(1<<48))
}

// workload is one unit of work for a queue.
type workload func(n node, queue, payload string) error

func nativeSend(n node, queue, payload string) error {
	_, _, err := n.callNative(http.MethodPost, "/v1/spools/default/queues/"+queue+"/send", payload, "Spooler-Dedup-String", newID())
	return err
}

func nativeCycle(n node, queue, payload string) error {
	if err := nativeSend(n, queue, payload); err != nil {
		return err
	}
	header, _, err := n.callNative(http.MethodPost, "/v1/spools/default/queues/"+queue+"/recv?waitSeconds=5", "")
	if err == nil {
		_, _, err = n.callNative(http.MethodPost, "/v1/spools/default/ack", "", "Spooler-Lease", header.Get("Spooler-Lease"))
	}
	return err
}

func (n node) about(queue string) string {
	return `{"QueueUrl":"` + n.sqs + "/000000000000/" + queue + `",`
}

func sqsSend(n node, queue, payload string) error {
	_, err := n.callSQS("SendMessage", n.about(queue)+`"MessageBody":"`+payload+`"}`)
	return err
}

func snsPublish(n node, queue, payload string) error {
	return n.callSNS("Publish", queue, "&Message="+payload)
}

func sqsCycle(n node, queue, payload string) error {
	if err := sqsSend(n, queue, payload); err != nil {
		return err
	}
	body, err := n.callSQS("ReceiveMessage", n.about(queue)+`"WaitTimeSeconds":5}`)
	if err != nil {
		return err
	}
	_, handle, _ := strings.Cut(string(body), `"ReceiptHandle":"`)
	handle, _, _ = strings.Cut(handle, `"`)
	_, err = n.callSQS("DeleteMessage", n.about(queue)+`"ReceiptHandle":"`+handle+`"}`)
	return err
}

// rate runs work in a closed loop on a new queue, and returns the number of calls of work per second. The
// queue is the only subscriber of a new topic.
func rate(b *testing.B, nodes []node, work workload, d time.Duration) float64 {
	queue, payload := newID(), filler.Text(*size)
	_, err := nodes[0].callSQS("CreateQueue", `{"QueueName":"`+queue+`"}`)
	must(b, err)
	must(b, nodes[0].callSNS("CreateTopic", queue, "&Name="+queue))
	must(b, nodes[0].callSNS("Subscribe", queue, "&Protocol=sqs&Endpoint=arn:aws:sqs:us-east-1:000000000000:"+queue))
	var done atomic.Int64
	var running sync.WaitGroup
	errs, start := make([]error, *clients), time.Now()
	for i := range errs {
		running.Go(func() {
			for errs[i] == nil && time.Since(start) < d {
				errs[i] = work(nodes[i%len(nodes)], queue, payload)
				done.Add(1)
			}
		})
	}
	running.Wait()
	perSecond := float64(done.Load()) / time.Since(start).Seconds()
	must(b, errors.Join(errs...))
	_, err = nodes[0].callSQS("DeleteQueue", `{"QueueUrl":"`+queue+`"}`)
	must(b, err)
	must(b, nodes[0].callSNS("DeleteTopic", queue, ""))
	return perSecond
}

// BenchmarkAgainstNative alternates between two APIs, and reports medians over the rounds. Its last
// row compares Publish with SendMessage.
func BenchmarkAgainstNative(b *testing.B) {
	nodes := startCluster(b)
	for _, test := range []struct {
		name string
		apis [2]string
		work [2]workload
	}{
		{"send", [2]string{"v1", "sqs"}, [2]workload{nativeSend, sqsSend}},
		{"cycle", [2]string{"v1", "sqs"}, [2]workload{nativeCycle, sqsCycle}},
		{"publish", [2]string{"sqs", "sns"}, [2]workload{sqsSend, snsPublish}},
	} {
		b.Run(test.name, func(b *testing.B) {
			for _, work := range test.work {
				rate(b, nodes, work, *duration/4) // This warm-up opens the connections.
			}
			var rates [2][]float64
			var ratios []float64
			for round := range *rounds {
				for _, api := range [...]int{round % 2, 1 - round%2} {
					rates[api] = append(rates[api], rate(b, nodes, test.work[api], *duration))
				}
				ratios = append(ratios, rates[1][round]/rates[0][round])
			}
			median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(rates[0]), test.apis[0]+"/s")
			b.ReportMetric(median(rates[1]), test.apis[1]+"/s")
			b.ReportMetric(median(ratios), "ratio")
			b.ReportMetric(slices.Min(ratios), "min-ratio")
			b.ReportMetric(slices.Max(ratios), "max-ratio")
		})
	}
}
