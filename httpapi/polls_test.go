package httpapi

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// pollServer is a server on a port, with one empty queue.
type pollServer struct {
	*Server
	broker *localBroker
	addr   string
}

func newPollServer(t *testing.T, change ...func(*Config)) *pollServer {
	b := newLocalBroker()
	p := &pollServer{Server: newTestServer(t, b, change...), broker: b}
	newQueue(t, p.Server, "")
	p.addr, _ = listen(t, p.Server)
	return p
}

func (p *pollServer) send(t *testing.T, payload string) {
	t.Helper()
	wantStatus(t, do(p.Server, "POST", testQueue+"/send", payload), 201)
}

// TestDisconnectAfterPipelinedRequest checks that a long poll leaves no message leased if its client
// pipelines another request and then disconnects.
func TestDisconnectAfterPipelinedRequest(t *testing.T) {
	p := newPollServer(t)
	c := dial(t, p.addr)
	c.write(receiveRequest + "\r\n" + head())
	<-p.broker.waiting
	c.Close()
	await.Until(t, "the calls have ended", func() bool { return p.clients.Connected() == 0 })
	p.broker.apply(fsm.Command{Op: fsm.OpSend, Spool: "default", Queue: "orders"})
	r := p.broker.apply(fsm.Command{Op: fsm.OpReceive, Spool: "default", Queue: "orders"})
	if inFlight := testutil.ToFloat64(p.metrics.inFlight); r.Code != fsm.CodeOK || inFlight != 0 {
		t.Errorf("%+v, with %v requests in progress", r, inFlight)
	}
}
