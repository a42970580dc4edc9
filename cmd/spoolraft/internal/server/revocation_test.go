package server

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/discovery"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/test/support/await"
)

const (
	adminKey   = "the-key-of-the-admin"
	fileKey    = "a-key-in-the-key-file"
	inDefault  = "/v1/spools/default"
	everything = `{"name": "k", "scopes": ["send", "receive", "read", "admin"]}`
)

// startMember starts a cluster of one node.
func startMember(t *testing.T) *cluster.Node {
	t.Helper()
	n, err := cluster.Start(t.Context(), cluster.Config{
		NodeID: "n1", DataDir: t.TempDir(), PeerListen: "127.0.0.1:0", Discovery: discovery.NewHub().Service(), Expect: 1, Logger: discardLog,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	await.Until(t, "the node is ready", func() bool { return n.Ready() == nil && n.Rules() == fsm.LastVersion })
	return n
}

// frozen is a node that has stopped learning of changes to API keys and channels, as one does that is behind.
type frozen struct {
	*cluster.Node
	documents map[fsm.DocumentKind][]fsm.DocumentInfo
}

func freeze(n *cluster.Node) frozen {
	f := frozen{n, map[fsm.DocumentKind][]fsm.DocumentInfo{}}
	for _, kind := range []fsm.DocumentKind{fsm.APIKeyDocument, fsm.ChannelDocument} {
		f.documents[kind], _ = n.Documents(kind)
	}
	return f
}

func (f frozen) Documents(kind fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return f.documents[kind], nil
}

func (frozen) AppliedIndex() uint64 { return 0 }

func (frozen) Ready() error { return fsm.ErrNoState }

// api is the HTTP API of a node.
type api struct {
	*httpapi.Server
	t        *testing.T
	channels *host.Host
}

func apiOf[N interface {
	httpapi.Broker
	host.Node
}](t *testing.T, member *cluster.Node, node N) api {
	t.Helper()
	keys, err := httpapi.ParseKeys(strings.NewReader(adminKey + "\n" + fileKey))
	if err != nil {
		t.Fatal(err)
	}
	channels := host.Start(host.Config{Node: node, Open: true, Logger: discardLog})
	t.Cleanup(func() { channels.Close(context.Background()) })
	s, err := httpapi.New(httpapi.Config{Broker: node, Cluster: administration{Node: member, channels: channels}, Channels: channels, Keys: keys, SQS: &httpapi.SQSConfig{}})
	if err != nil {
		t.Fatal(err)
	}
	return api{s, t, channels}
}

// call makes a request, given as "METHOD PATH" or as the name of an SQS action.
func (a api) call(key, request string, body io.Reader, header ...string) *httptest.ResponseRecorder {
	handler := http.Handler(a)
	method, path, native := strings.Cut(request, " ")
	if native {
		header = append([]string{"Authorization", "Bearer " + key}, header...)
	} else {
		handler, method, path = a.SQSHandler(), "POST", "/"
		header = append(header, "X-Amz-Target", "AmazonSQS."+request, "Content-Type", "application/x-amz-json-1.0", "X-Amz-Security-Token", key)
	}
	r, w := httptest.NewRequest(method, path, body), httptest.NewRecorder()
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	handler.ServeHTTP(w, r)
	return w
}

func (a api) want(status int, key, request, body string, header ...string) *httptest.ResponseRecorder {
	a.t.Helper()
	w := a.call(key, request, strings.NewReader(body), header...)
	if w.Code != status {
		a.t.Errorf("%s with %q got %d, want %d: %s", request, key, w.Code, status, w.Body)
	}
	return w
}

// awaitChannels waits until the node has loaded its channels, as every delivery does.
func (a api) awaitChannels() { a.want(404, adminKey, "POST /v1/channels/none/deliver", "") }

func keyPath(key string) string { return fmt.Sprintf("/v1/keys/%x", sha256.Sum256([]byte(key))) }

// contents describes the default spool's queues, their messages and the API keys.
func contents(t *testing.T, n *cluster.Node) string {
	t.Helper()
	stats, err := n.Read(t.Context(), fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 10})
	keys, _ := n.Documents(fsm.APIKeyDocument)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d queues, %+v, %d leased, %d keys", stats.QueueCount, stats.Sum.Totals, stats.Sum.Pending, len(keys))
}

// backend is a server for http steps that counts its requests.
func backend(t *testing.T) (url string, calls *atomic.Int64) {
	calls = new(atomic.Int64)
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	t.Cleanup(s.Close)
	return s.URL, calls
}

// A node that is behind refuses every kind of request once its key has lost the permission, and serves it
// after a change that leaves the permission.
func TestKeysAtANodeThatIsBehind(t *testing.T) {
	t.Parallel()
	const url = `"QueueUrl": "http://node/000000000000/q"`
	requests := []struct {
		request, body string
		status        int
	}{
		{"POST " + inDefault + "/queues/q/send", "p", 201},
		{"POST " + inDefault + "/queues/q/send-batch", `{"items": [{"payload": "a"}, {"payload": "b"}]}`, 200},
		{"POST " + inDefault + "/queues/q/send-batch", `{"items": [{"payload": "a", "group": "g"}, {"payload": "b", "group": "g"}]}`, 200},
		{"POST " + inDefault + "/topics/t/publish", "p", 201},
		{"POST " + inDefault + "/queues/q/recv", "", 200},
		{"POST " + inDefault + "/queues/q/recv-batch?max=1&receiveKey=r", "", 200},
		{"POST " + inDefault + "/queues/empty/recv?waitSeconds=0", "", 204},
		{"GET " + inDefault + "/queues/q/messages", "", 200},
		{"GET " + inDefault + "/queues/q/messages?consistency=stale", "", 200},
		{"PUT " + inDefault + "/queues/new", "{}", 201},
		{"PUT " + inDefault + "/schedules/s", `{"queue": "q", "cron": "0 0 1 1 *"}`, 201},
		{"PUT " + keyPath("minted"), everything, 201},
		{"GET /v1/cluster/backup", "", 200},
		{"POST /v1/cluster/backup/confirm", "", 204},
		{"DELETE /v1/cluster/nodes/n1", "", 409},
		{"POST /v1/channels/enqueues/deliver", "p", 200},
		{"POST /v1/channels/calls/deliver", "p", 200},
		{"SendMessage", `{"MessageBody": "p", ` + url + `}`, 200},
		{"SendMessageBatch", `{"Entries": [{"Id": "a", "MessageBody": "p"}, {"Id": "b", "MessageBody": "p"}], ` + url + `}`, 200},
		{"ReceiveMessage", `{` + url + `}`, 200},
		{"CreateQueue", `{"QueueName": "other"}`, 200},
	}
	member := startMember(t)
	current := apiOf(t, member, member)
	server, calls := backend(t)
	current.want(201, adminKey, "PUT "+inDefault+"/queues/q", "{}")
	current.want(201, adminKey, "PUT "+inDefault+"/queues/empty", "{}")
	current.want(201, adminKey, "PUT "+inDefault+"/topics/t", "{}")
	current.want(201, adminKey, "PUT "+inDefault+"/topics/t/subscriptions/q", "{}")
	current.want(201, adminKey, "POST "+inDefault+"/queues/q/send", "secret")
	current.want(200, adminKey, "PUT /v1/channels/enqueues", `{"steps": [{"enqueue": {"queue": "q"}}]}`)
	current.want(200, adminKey, "PUT /v1/channels/calls", `{"steps": [{"http": {"url": "`+server+`"}}]}`)

	current.want(201, adminKey, "PUT /v1/spools/other", "{}")
	named := func(name string) string { return strings.Replace(everything, `"k"`, `"`+name+`"`, 1) }
	// A node remembers what the leader said about a key, so each request has a key of its own.
	eachKey := func(change string, use func(key string, i int)) {
		for i := range requests {
			use(fmt.Sprint(change, i), i)
		}
	}
	for _, change := range []string{"revoked", "narrowed", "renamed"} {
		eachKey(change, func(key string, _ int) { current.want(201, adminKey, "PUT "+keyPath(key), named(key)) })
	}
	behind := apiOf(t, member, freeze(member))
	eachKey("revoked", func(key string, _ int) { current.want(204, adminKey, "DELETE "+keyPath(key), "") })
	eachKey("narrowed", func(key string, _ int) {
		current.want(200, adminKey, "PUT "+keyPath(key), strings.Replace(named(key), "]", `], "spools": ["other"]`, 1))
	})
	eachKey("renamed", func(key string, _ int) {
		current.want(200, adminKey, "PUT "+keyPath(key), named("now-"+key))
	})
	current.want(201, adminKey, "PUT "+keyPath(fileKey), named("in-file"))
	current.want(204, adminKey, "DELETE "+keyPath(fileKey), "")

	before := contents(t, member)
	eachKey("revoked", func(key string, i int) {
		status := 401
		if isSQS := !strings.Contains(requests[i].request, " "); isSQS {
			status = 403
		}
		behind.want(status, key, requests[i].request, requests[i].body)
	})
	eachKey("narrowed", func(key string, i int) { behind.want(403, key, requests[i].request, requests[i].body) })
	behind.want(401, fileKey, requests[0].request, "p")
	if after := contents(t, member); after != before || calls.Load() > 0 {
		t.Errorf("the refused requests made %d calls, and changed\n%s to\n%s", calls.Load(), before, after)
	}
	eachKey("renamed", func(key string, i int) { behind.want(requests[i].status, key, requests[i].request, requests[i].body) })
}

func TestChannelsAtANodeThatIsBehind(t *testing.T) {
	t.Setenv("SPOOLRAFT_SECRET_OLD", "old")
	t.Setenv("SPOOLRAFT_SECRET_NEW", "new")
	member := startMember(t)
	current := apiOf(t, member, member)
	server, calls := backend(t)
	current.want(201, adminKey, "PUT "+inDefault+"/queues/q", "{}")
	const enqueue, dedup = `"steps": [{"enqueue": {"queue": "q"}}]`, `"deduplication": {"header": "Id", "window_secs": 60, "on_backend_error": "%s"}, `
	call := `"steps": [{"http": {"url": "` + server + `"}}]`
	kinds := []string{enqueue, call, fmt.Sprintf(dedup, "allow") + enqueue, fmt.Sprintf(dedup, "allow") + call, fmt.Sprintf(dedup, "deny") + call}
	put := func(name string, kind int, secrets string) {
		current.want(200, adminKey, fmt.Sprint("PUT /v1/channels/", name, kind), `{"signature": {"form": "github", "secrets": [`+secrets+`]}, `+kinds[kind]+`}`)
	}
	const old, fresh = `"${SPOOLRAFT_SECRET_OLD}"`, `"${SPOOLRAFT_SECRET_NEW}"`
	for kind := range kinds {
		for _, name := range []string{"deleted", "retired", "rotating"} {
			put(name, kind, old)
		}
	}
	current.want(200, adminKey, "PUT /v1/channels/outer", `{"steps": [{"channel_call": {"channel": "deleted0"}}]}`)
	behind := apiOf(t, member, freeze(member))
	behind.awaitChannels()
	for kind := range kinds {
		current.want(204, adminKey, fmt.Sprint("DELETE /v1/channels/deleted", kind), "")
	}

	mac := hmac.New(sha256.New, []byte("old"))
	mac.Write([]byte("event"))
	deliver := func(status int, name string, kind int) {
		behind.want(status, "", fmt.Sprint("POST /v1/channels/", name, kind, "/deliver"), "event", "Id", "1", "X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac.Sum(nil)))
	}
	before := contents(t, member)
	for kind := range kinds {
		deliver(404, "deleted", kind)
	}
	behind.want(404, adminKey, "POST /v1/channels/outer/deliver", "event")
	for kind := range kinds {
		put("retired", kind, fresh) // The node learns of all changes with each rejection.
		deliver(401, "retired", kind)
	}
	if after := contents(t, member); after != before || calls.Load() > 0 {
		t.Errorf("the refused deliveries made %d calls, and changed\n%s to\n%s", calls.Load(), before, after)
	}
	for kind := range kinds {
		put("rotating", kind, fresh+","+old)
		deliver(200, "rotating", kind)
	}
}

// lateBody runs a function before its first byte arrives.
type lateBody struct {
	io.Reader
	first func()
}

func (b lateBody) Read(p []byte) (int, error) {
	b.first()
	return b.Reader.Read(p)
}

func TestAKeyIsRevokedWhileItsBodyArrives(t *testing.T) {
	t.Parallel()
	member := startMember(t)
	a := apiOf(t, member, member)
	a.want(201, adminKey, "PUT "+keyPath("slow"), everything)
	revoke := sync.OnceFunc(func() { a.want(204, adminKey, "DELETE "+keyPath("slow"), "") })
	if w := a.call("slow", "PUT "+keyPath("slow"), lateBody{strings.NewReader(everything), revoke}); w.Code != 401 {
		t.Errorf("a key that registers itself again with a late body gets %d", w.Code)
	}
}

func TestARefusedDeletionLeavesASpoolsKeys(t *testing.T) {
	t.Parallel()
	member := startMember(t)
	a := apiOf(t, member, member)
	const spool = "/v1/spools/team"
	a.want(201, adminKey, "PUT "+spool, "{}")
	a.want(201, adminKey, "PUT "+keyPath("team"), `{"name": "k", "scopes": ["read"], "spools": ["team"]}`)
	for _, obstacle := range []struct{ path, body string }{
		{spool + "/topics/t", "{}"},
		{"/v1/channels/c", `{"steps": [{"enqueue": {"spool": "team", "queue": "q"}}]}`},
	} {
		a.call(adminKey, "PUT "+obstacle.path, strings.NewReader(obstacle.body))
		a.want(409, adminKey, "DELETE "+spool, "")
		a.want(200, "team", "GET "+spool+"/queues", "")
		a.want(204, adminKey, "DELETE "+obstacle.path, "")
	}
	behind := apiOf(t, member, freeze(member))
	a.want(204, adminKey, "DELETE "+spool, "")
	a.want(201, adminKey, "PUT "+spool, "{}")
	behind.want(401, "team", "GET "+spool+"/queues", "")
}
