package server

import (
	"bytes"
	"io"
	"net/http"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/httpapi"
)

// ownAPI returns a client with which a node calls itself. Its server has no listener, so it needs no API key, and
// its requests are not mistaken for those of the users in metrics, logs and fault rules.
func ownAPI(member *cluster.Node) (*client.Client, error) {
	server, err := httpapi.New(httpapi.Config{Broker: member, AnyKey: true})
	if err != nil {
		return nil, err
	}
	return client.New(client.Config{Nodes: []string{"http://localhost"}, Key: "own", Transport: inProcess{server}, RetryFor: -1, IgnoreLeader: true})
}

// inProcess is a transport that calls a handler.
type inProcess struct{ handler http.Handler }

func (p inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	incoming := r.Clone(r.Context())
	if incoming.Body == nil {
		incoming.Body = http.NoBody
	}
	defer incoming.Body.Close()
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	p.handler.ServeHTTP(w, incoming)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(w), ContentLength: int64(w.Len()), Request: r}, nil
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *bufferedResponse) Header() http.Header    { return w.header }
func (w *bufferedResponse) WriteHeader(status int) { w.status = status }
