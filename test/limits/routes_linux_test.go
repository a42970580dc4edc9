package limits

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

const (
	crowdSpool = "/v1/spools/default"
	queues     = 1000
	schedules  = 200
	topics     = 3
	// A route gets mostRequests at once, or fewer if their bodies would exceed mostBytes.
	mostRequests = 300
	mostBytes    = 320 * mib
)

// TestEveryRouteKeepsTheBudget sends each operation of the OpenAPI document its most costly request, many times at
// once, from clients that do not read the responses.
func TestEveryRouteKeepsTheBudget(t *testing.T) {
	n := startShared(t)
	tokens := n.fill(t)
	t.Run("long pages are whole", n.checkLongPages)
	doc := readDocument(t)
	for _, path := range slices.Sorted(maps.Keys(doc.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(doc.Paths[path])) {
			op := doc.Paths[path][method]
			r := n.request(strings.ToUpper(method), fillPath(method, path), op.costlyBody(t))
			doc.addParameters(&r, op, tokens)
			n.withstands(t, op.OperationID, func(ctx context.Context, t *testing.T) { n.crowd(ctx, t, r) })
		}
	}
	queue := `{"QueueUrl":"` + n.queueURL("q0") + `"`
	for _, r := range []request{
		n.sqsRequest("SendMessage", queue+`,"MessageBody":"`+strings.Repeat(`\u0078`, mib-1000)+`"}`),
		n.sqsRequest("ReceiveMessage", queue+`,"MaxNumberOfMessages":10,"VisibilityTimeout":0}`),
		n.sqsRequest("ListQueues", `{}`),
		n.sqsRequest("ListQueueTags", queue+`}`),
	} {
		n.withstands(t, r.header.Get("X-Amz-Target"), func(ctx context.Context, t *testing.T) { n.crowd(ctx, t, r) })
	}
	sns := n.snsRequest("Action=ListSubscriptions&Version=2010-03-31")
	n.withstands(t, "AmazonSNS.ListSubscriptions", func(ctx context.Context, t *testing.T) { n.crowd(ctx, t, sns) })
}

// crowd makes a request many times, and returns once each has a status. It reads no body. A third of the native
// requests use HTTP/1 without TLS, and the others share HTTP/2 connections.
func (n *sharedNode) crowd(ctx context.Context, t *testing.T, secure request) {
	plain := secure
	plain.url = strings.Replace(secure.url, n.secureURL, n.URL, 1)
	var mu sync.Mutex
	statuses := make(map[int]int)
	var requests sync.WaitGroup
	for range min(mostRequests, mostBytes/(len(secure.body)+1)) / 3 {
		client := n.newClient(1)
		t.Cleanup(client.CloseIdleConnections)
		for _, r := range []request{secure, secure, plain} {
			requests.Go(func() {
				status := 0 // The node has cut the client off.
				if response, err := r.do(ctx, client); err == nil {
					status = response.StatusCode
					context.AfterFunc(ctx, func() { response.Body.Close() })
				}
				mu.Lock()
				defer mu.Unlock()
				statuses[status]++
			})
		}
	}
	requests.Wait()
	t.Log("statuses: ", statuses)
	if needsKafka := strings.HasSuffix(secure.url, "/replay"); statuses[http.StatusBadRequest] > 0 && !needsKafka {
		t.Error("the request is invalid, so it tests nothing")
	}
}

// fill gives the default spool large things of every kind, and quotas that keep its messages from filling the node.
// It returns the headers with which requests name a large message.
func (n *sharedNode) fill(t *testing.T) http.Header {
	n.must(t, n.request("PATCH", crowdSpool, `{"maxMessages":20000,"maxDataBytes":60000000}`))
	tags := make(map[string]string)
	for i := range 50 {
		tags[fmt.Sprintf("%0128d", i)] = strings.Repeat("v", 256)
	}
	for i := range queues {
		if i < queues/5 {
			n.must(t, n.sqsRequest("CreateQueue", encode(t, map[string]any{"QueueName": queueName(i), "tags": tags})))
		} else {
			n.must(t, n.request("PUT", crowdSpool+"/queues/"+queueName(i), ""))
		}
	}
	for i := range topics {
		topic := fmt.Sprint(crowdSpool, "/topics/t", i)
		n.must(t, n.request("PUT", topic, ""))
		for q := range fsm.MaxSubscriptions {
			n.must(t, n.request("PUT", topic+"/subscriptions/"+queueName(q+1), longSubscription))
		}
	}
	for i := range schedules {
		n.must(t, n.request("PUT", fmt.Sprint(crowdSpool, "/schedules/s", i), longSchedule))
	}
	n.must(t, n.request("PUT", "/v1/channels/c0", `{"steps":[{"enqueue":{"queue":"q0"}}]}`))
	var sent http.Header
	for range 30 {
		sent, _ = n.must(t, n.request("POST", crowdSpool+"/queues/q0/send?handle=true", filler.Text(mib)))
	}
	n.must(t, n.request("POST", crowdSpool+"/queues/q0/send-batch", string(batch{items: 1000, size: 32, field: "tenant", names: 1000}.body())))
	leased, _ := n.must(t, n.request("POST", crowdSpool+"/queues/q0/recv", ""))
	return http.Header{"Spooler-Handle": sent["Spooler-Handle"], "Spooler-Lease": leased["Spooler-Lease"], "Spooler-Queue": {"q0"}}
}

var (
	longSubscription = `{"deadLetterQueue":"q0","filter":{"type":["` + strings.Repeat("f", 16_000) + `"]}}`
	longSchedule     = `{"cron":"0 0 29 2 *","queue":"q0","payload":"` + strings.Repeat("p", 32_000) + `"}`
)

// checkLongPages checks that a client which ignores the field next still gets every item of a page.
func (n *sharedNode) checkLongPages(t *testing.T) {
	type page struct{ Items []struct{ Name string } }
	for path, want := range map[string]int{
		"/schedules?limit=1000":                    schedules,
		"/topics?limit=1000&queue=q0":              topics,
		"/stats?limit=1000&" + namedQueues(queues): queues,
	} {
		var got struct {
			page
			Queues page
		}
		_, body := n.must(t, n.request("GET", crowdSpool+path, ""))
		err := json.Unmarshal(body, &got)
		if items := append(got.Items, got.Queues.Items...); err != nil || len(slices.Compact(items)) != want {
			t.Errorf("%.30s has %d items, want %d: %v", path, len(items), want, err)
		}
	}
}

func namedQueues(count int) string {
	query := make(url.Values)
	for i := range count {
		query.Add("queue", queueName(i))
	}
	return query.Encode()
}

func encode(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// document is what the test needs of the OpenAPI document.
type document struct {
	Paths      map[string]map[string]operation
	Components struct{ Parameters map[string]parameter }
}

type operation struct {
	OperationID string `yaml:"operationId"`
	Parameters  []parameter
	RequestBody struct {
		Ref     string `yaml:"$ref"`
		Content map[string]struct{ Example any }
	} `yaml:"requestBody"`
}

type parameter struct {
	Ref      string `yaml:"$ref"`
	Name, In string
	Required bool
	Schema   struct {
		Maximum  int
		MaxItems int `yaml:"maxItems"`
	}
}

func readDocument(t *testing.T) (doc document) {
	text, err := os.ReadFile("../../httpapi/openapi.yaml")
	if err == nil {
		err = yaml.Unmarshal(text, &doc)
	}
	if err != nil || len(doc.Paths) == 0 {
		t.Fatal("the OpenAPI document has no paths: ", err)
	}
	return doc
}

var lastName = regexp.MustCompile(`\{\w+\}$`)

// fillPath names the large things, unless the request would replace or delete them.
func fillPath(method, path string) string {
	path = strings.Replace(path, "{key}", strings.Repeat("0", 64), 1)
	if resubscribes := method == "put" && strings.Contains(path, "/subscriptions/"); resubscribes {
		path = lastName.ReplaceAllString(path, "q1")
	}
	if method == "put" || method == "delete" {
		path = lastName.ReplaceAllString(path, "spare")
	}
	return strings.NewReplacer("{spool}", "default", "{queue}", "q0", "{topic}", "t0", "{schedule}", "s0", "{channel}", "c0", "{connector}", "spare", "{job}", "spare").Replace(path)
}

// addParameters gives a request the largest value of each parameter that adds to its cost, and those that it needs.
func (d document) addParameters(r *request, op operation, tokens http.Header) {
	values := map[string]string{"handle": "true", "id": "1-1", "mode": "force", "prefix": "s", "waitSeconds": "0", "leaseSeconds": "1", "match": "q|t|" + strings.Repeat(`\pL`, 330)}
	var query []string
	for _, p := range op.Parameters {
		if name, shared := strings.CutPrefix(p.Ref, "#/components/parameters/"); shared {
			p = d.Components.Parameters[name]
		}
		switch {
		case p.In == "header" && tokens[p.Name] != nil && (p.Required || p.Name != "Spooler-Handle"):
			r.header[p.Name] = tokens[p.Name]
		case p.In != "query":
		case p.Name == "queue":
			query = append(query, namedQueues(max(p.Schema.MaxItems, 1)))
		case values[p.Name] != "":
			query = append(query, p.Name+"="+url.QueryEscape(values[p.Name]))
		case p.Schema.Maximum > 0:
			query = append(query, fmt.Sprint(p.Name, "=", p.Schema.Maximum))
		}
	}
	if len(query) > 0 {
		r.url += "?" + strings.Join(query, "&")
	}
}

// costlyBody returns the largest body of an operation. For JSON, that is the document's example with padding, unless a
// body with more content costs more.
func (op operation) costlyBody(t *testing.T) string {
	const maxJSONBytes = 64 << 10
	content := op.RequestBody.Content
	_, isPayload := content["application/octet-stream"]
	body := ""
	switch op.OperationID {
	case "sendBatch", "publishBatch":
		return string(batch{items: 1000, size: maxBodyBytes/1000 - 800, attributes: 32}.body())
	case "settleBatch":
		return `{"items":[` + strings.Repeat(`{"lease":"x","op":"ack"},`, 999) + `{"lease":"x","op":"ack"}]}`
	case "subscribe":
		body = longSubscription
	case "putSchedule":
		body = longSchedule
	case "putConnector": // The example names a server.
		body = `{"type":"cache","backend":"raft"}`
	case "getChannelLosses": // The example's queue does not exist.
		body = `{"steps":[{"enqueue":{"queue":"q0"}}]}`
	case "updateSpool": // The example would lift the quotas.
		body = `{"maxQueues":2000}`
	case "updateQueue", "updateTopic": // The examples would change what later requests get.
		body = `{"dedupWindowSeconds":60}`
	default:
		if isPayload || op.RequestBody.Ref != "" {
			return filler.Text(mib)
		}
		if content == nil {
			return ""
		}
		body = encode(t, content["application/json"].Example)
	}
	if strings.Contains(body, "://") {
		t.Fatalf("the body of %s would make the node connect to a server", op.OperationID)
	}
	return body + strings.Repeat(" ", maxJSONBytes-len(body))
}
