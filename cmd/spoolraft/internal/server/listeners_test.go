package server

import (
	"net"
	"strings"
	"testing"
)

// countedListener counts how often it is closed.
type countedListener struct {
	net.Listener
	closed int
}

func (l *countedListener) Close() error {
	l.closed++
	return nil
}

func TestOnlyFixedPortsAreClosedWhileANodeLoads(t *testing.T) {
	for address, closed := range map[string]int{"127.0.0.1:8080": 1, ":8080": 1, "[::1]:http": 1, "127.0.0.1:0": 0, "127.0.0.1:": 0, "": 0} {
		l := new(countedListener)
		if (apiListeners{{Listener: l, address: address}}).suspend(); l.closed != closed {
			t.Errorf("the listener on %q was closed %d times", address, l.closed)
		}
	}
}

func TestAPortThatIsTakenWhileANodeLoadsIsReported(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	err = apiListeners{{Listener: new(countedListener), address: other.Addr().String(), flag: "http"}}.resume()
	if err == nil || !strings.Contains(err.Error(), "--http") {
		t.Errorf("got %v", err)
	}
}
