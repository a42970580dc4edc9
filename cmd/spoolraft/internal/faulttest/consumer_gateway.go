package faulttest

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// eventKind is what a consumer's request or its response means to the test.
type eventKind int

const (
	delivery eventKind = iota // A response with messages is about to reach the consumer.
	ack                       // A request that removes messages is about to reach the cluster.
)

// event is a request or a response that a gateway holds until the test passes it on, or closes the gateway.
type event struct {
	kind         eventKind
	from         *gateway
	at           time.Time
	passed, done chan struct{}
}

func (e *event) pass() { close(e.passed) }

// complete passes the event on, and waits until the response has been written.
func (e *event) complete() {
	e.pass()
	<-e.done
}

// gateway is a proxy between one process of the consumer and the temporary cluster.
type gateway struct {
	Endpoints
	queue    string
	events   chan<- *event
	received atomic.Bool // whether the process has asked for messages

	open      context.Context
	cancel    context.CancelFunc
	servers   []*http.Server
	transport http.Transport
}

func openGateway(ctx context.Context, cluster Endpoints, queue string, events chan<- *event) (*gateway, error) {
	g := &gateway{Endpoints: cluster, queue: queue, events: events}
	g.open, g.cancel = context.WithCancel(ctx)
	var urls []string
	for _, upstream := range append([]string{cluster.SQS}, cluster.API...) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			g.close()
			return nil, err
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if g.forward(w, r, strings.TrimPrefix(upstream, "http://")) != nil {
				panic(http.ErrAbortHandler) // The consumer loses its connection, as it would at the node itself.
			}
		})}
		g.servers, urls = append(g.servers, server), append(urls, "http://"+l.Addr().String())
		go func() { _ = server.Serve(l) }() // It ends when the server is closed.
	}
	g.SQS, g.API = urls[0], urls[1:]
	return g, nil
}

// close drops everything that the gateway holds.
func (g *gateway) close() {
	g.cancel()
	for _, server := range g.servers {
		_ = server.Close() // Nothing uses the port any longer.
	}
	g.transport.CloseIdleConnections()
}

func (g *gateway) forward(w http.ResponseWriter, r *http.Request, node string) error {
	done := make(chan struct{})
	defer close(done)
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	ctx, request := r.Context(), consumerRequest{r, body}
	receives := request.receivesFrom(g.queue)
	if receives {
		g.received.Store(true)
	}
	if request.acks() {
		if err := g.hold(ack, done); err != nil {
			return err
		}
		ctx = g.open // An ack that has been sent arrives even if its sender dies.
	}

	out := r.Clone(ctx) // It keeps its Host header, so that the URLs of SQS queues lead to the gateway.
	out.URL.Scheme, out.URL.Host, out.RequestURI = "http", node, ""
	if len(body) > 0 {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	response, err := g.transport.RoundTrip(out)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && receives && request.delivers(response.StatusCode, answer) {
		err = g.hold(delivery, done)
	}
	if err != nil {
		return err
	}
	maps.Copy(w.Header(), response.Header)
	if len(answer) > 0 {
		w.Header().Set("Content-Length", strconv.Itoa(len(answer)))
	}
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(answer) // The flush reports a lost connection.
	return http.NewResponseController(w).Flush()
}

// hold reports an event, and waits until the test passes it on.
func (g *gateway) hold(kind eventKind, done chan struct{}) error {
	e := &event{kind: kind, from: g, at: time.Now(), passed: make(chan struct{}), done: done}
	select {
	case g.events <- e:
	case <-g.open.Done():
	}
	select {
	case <-e.passed:
	case <-g.open.Done():
	}
	return g.open.Err()
}
