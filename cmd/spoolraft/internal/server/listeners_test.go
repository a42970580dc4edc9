package server

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

func accepts(address string) bool {
	c, err := net.Dial("tcp", address)
	if err == nil {
		c.Close()
	}
	return err == nil
}

func TestOnlyFixedPortsAreClosedWhileANodeLoads(t *testing.T) {
	for address, early := range map[string]bool{parts.FreeAddress(t): false, "127.0.0.1:0": true, "127.0.0.1:": true} {
		l, err := reserve(address, "http")
		if err != nil {
			t.Fatal(err)
		}
		announced, all := l.Addr().String(), apiListeners{{Listener: l}}
		if accepts(announced) != early {
			t.Errorf("%s: it accepts connections while the node loads: %v", address, !early)
		}
		if err := all.open(); err != nil || all[0].Addr().String() != announced || !accepts(announced) {
			t.Errorf("%s was announced as %s, and opened as %s: %v", address, announced, all[0].Addr(), err)
		}
		all.close()
	}
}

func TestAPortThatIsTakenIsReported(t *testing.T) {
	address := parts.FreeAddress(t)
	reserved, err := reserve(address, "http")
	if err != nil {
		t.Fatal(err)
	}
	other, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	_, before := reserve(address, "http")
	_, everywhere := reserve(address[strings.Index(address, ":"):], "http")
	for _, err := range []error{before, everywhere, apiListeners{{Listener: reserved}}.open()} {
		if err == nil || !strings.Contains(err.Error(), "is in use") || !strings.Contains(err.Error(), "--http") {
			t.Errorf("got %v", err)
		}
	}
}

func TestAStoppingNodeServesTheConnectionsThatItHas(t *testing.T) {
	address := parts.FreeAddress(t)
	port, err := listen(address, "http")
	if err != nil {
		t.Fatal(err)
	}
	var phase lameDuck
	states := make(chan http.ConnState, 8)
	server := httptest.Server{Listener: phase.listener(port), Config: &http.Server{
		Handler: http.NotFoundHandler(), ConnState: func(_ net.Conn, s http.ConnState) { states <- s },
	}}
	phase.watch(server.Config)
	server.Start()
	defer server.Close()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	<-states

	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() {
		phase.run()
		_ = server.Config.Shutdown(t.Context())
	})
	await.Until(t, "the port is closed", func() bool { return port.(*net.TCPListener).SetDeadline(time.Time{}) != nil })
	if !phase.expectsRequest() {
		t.Error("the node does not wait for the request")
	}
	fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: node\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if !response.Close || phase.expectsRequest() {
		t.Error("the client was not told to leave its connection, or the node would still wait for it")
	}
}
