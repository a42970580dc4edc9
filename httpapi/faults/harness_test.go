package faults

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/history"
)

// broker is a fake that counts commands. Each command fails with err, or succeeds if err is nil.
type broker struct {
	err   error
	code  fsm.Code
	calls atomic.Int64
	did   chan struct{} // if not nil, receives a value for each command
}

func (b *broker) Do(context.Context, *fsm.Command) (fsm.Result, error) {
	b.calls.Add(1)
	if b.did != nil {
		b.did <- struct{}{}
	}
	return fsm.Result{Code: b.code, ID: fsm.MessageID{Queue: 1, Message: uint64(b.calls.Load())}}, b.err
}

func (b *broker) DoAll(ctx context.Context, cs []fsm.Command) []fsm.Outcome {
	outs := make([]fsm.Outcome, len(cs))
	for i := range cs {
		outs[i].Result, outs[i].Err = b.Do(ctx, &cs[i])
	}
	return outs
}

func (b *broker) Receive(context.Context, string, string) (fsm.Result, error) {
	return fsm.Result{Code: b.code, ID: fsm.MessageID{Queue: 1, Message: 1}, Payload: "hello"}, b.err
}

func (b *broker) ReceiveMany(context.Context, string, string, uint32, uint32) (fsm.Result, error) {
	return fsm.Result{Deliveries: []fsm.Delivery{{ID: fsm.MessageID{Queue: 1, Message: 1}, Payload: "hello"}}}, b.err
}

func (b *broker) ReceiveWith(ctx context.Context, c *fsm.Command) (fsm.Result, error) {
	return b.Do(ctx, c)
}

func (b *broker) Probe(context.Context, fsm.Command) (r fsm.Result, final bool, err error) {
	return fsm.Result{}, false, nil
}

func (b *broker) Await(string, string, func()) (leave func())                     { return func() {} }
func (b *broker) AwaitKey(string, string, fsm.Fingerprint, func()) (leave func()) { return func() {} }
func (b *broker) QueueName(string, uint64) string                                 { return "" }
func (b *broker) QueueSettings(string, string) fsm.Settings                       { return fsm.Settings{} }
func (b *broker) Rules() fsm.Version                                              { return fsm.LastVersion }
func (b *broker) ExpectsMessage(string, string) bool                              { return true }
func (b *broker) EmptySpool(context.Context, string) error                        { return b.err }
func (b *broker) Rejection(context.Context, uint64, fsm.Command) fsm.Result       { return fsm.Result{} }
func (b *broker) ConfirmPermit(context.Context) error                             { return nil }
func (b *broker) Uninformed(context.Context) []string                             { return nil }
func (b *broker) LeaderTimeMs() (int64, bool)                                     { return 0, true }
func (b *broker) Ticket() (fsm.Ticket, bool)                                      { return fsm.Ticket{}, true }
func (b *broker) Leads() bool                                                     { return true }

func (b *broker) CatchUp(context.Context) error { return b.err }
func (b *broker) LoadOutput(*fsm.Status) error  { return nil }
func (b *broker) Watch(_ string, refs []fsm.Ref, _ func()) ([]fsm.Status, func()) {
	return make([]fsm.Status, len(refs)), func() {}
}

func (b *broker) Read(context.Context, fsm.Query) (fsm.QueryResult, error) {
	return fsm.QueryResult{}, b.err
}
func (b *broker) Sealer() (fsm.Sealer, bool) { return fsm.Sealer{}, true }
func (b *broker) NowMs() int64               { return 0 }
func (b *broker) SpoolState(string) fsm.Code { return fsm.CodeOK }
func (b *broker) ReadStale(context.Context, fsm.Query) (fsm.QueryResult, error) {
	return fsm.QueryResult{}, nil
}
func (b *broker) Ready() error { return nil }
func (b *broker) History(context.Context, history.Query) (history.Result, error) {
	return history.Result{}, b.err
}
func (b *broker) Documents(fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return nil, nil
}

func newAPI(t *testing.T, b *broker, change ...func(*httpapi.Config)) *httpapi.Server {
	t.Helper()
	config := httpapi.Config{Broker: b, AnyKey: true, HideLeader: true, Metrics: prometheus.NewRegistry()}
	for _, f := range change {
		f(&config)
	}
	api, err := httpapi.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// server serves the API behind a fault injector, on a real connection.
type server struct {
	*httptest.Server
	t      *testing.T
	api    *httpapi.Server
	broker *broker
	port   *Port
}

func newServer(t *testing.T, change ...func(*httpapi.Config)) *server {
	t.Helper()
	s := unstarted(t, change...)
	s.Listener = s.api.Listener(s.port, s.Config)
	s.Start()
	return s
}

func unstarted(t *testing.T, change ...func(*httpapi.Config)) *server {
	t.Helper()
	b := &broker{}
	s := &server{t: t, api: newAPI(t, b, change...), broker: b, Server: httptest.NewUnstartedServer(nil)}
	s.port = NewPort(s.Listener)
	s.Listener, s.Config = s.port, s.api.HTTPServer()
	s.Config.Handler = New(slog.New(slog.DiscardHandler)).Wrap(s.api, s.port)
	t.Cleanup(s.Close)
	return s
}

const sendPath = "/v1/spools/default/queues/orders/send"

type reply struct {
	status int
	header http.Header
	body   string
}

// call makes one request. It returns an error if the connection ends without a response.
func (s *server) call(method, path, body string, header ...string) (reply, error) {
	s.t.Helper()
	r, err := http.NewRequest(method, s.URL+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer k")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := s.Client().Do(r)
	if err != nil {
		return reply{}, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return reply{res.StatusCode, res.Header, string(text)}, err
}

func (s *server) mustCall(method, path, body string, want int, header ...string) reply {
	s.t.Helper()
	a, err := s.call(method, path, body, header...)
	if err != nil || a.status != want {
		s.t.Fatalf("%s %s %s: %+v (%v), want %d", method, path, body, a, err, want)
	}
	return a
}

func (s *server) add(rule string) {
	s.t.Helper()
	s.mustCall("POST", rulesPath, rule, 201)
}

func (s *server) rules() []ruleJSON {
	s.t.Helper()
	var page struct{ Items []ruleJSON }
	if err := json.Unmarshal([]byte(s.mustCall("GET", rulesPath, "", 200).body), &page); err != nil {
		s.t.Fatal(err)
	}
	return page.Items
}
