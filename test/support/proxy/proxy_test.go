package proxy

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/parts"
)

// echoServer starts a server that echoes every line, and returns its address.
func echoServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { defer c.Close(); _, _ = io.Copy(c, c) }()
		}
	}()
	return l.Addr().String()
}

// newTestMesh returns a set of proxies with an echo server behind the endpoint named "b". It also returns
// a function that connects to that server as the endpoint named "a".
func newTestMesh(t *testing.T) (*Mesh, func() net.Conn) {
	t.Helper()
	m := New(1)
	t.Cleanup(m.Close)
	addr, err := m.Listen("b/peer", "b", echoServer(t), As("a"))
	if err != nil {
		t.Fatal(err)
	}
	return m, func() net.Conn {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
}

func writeLine(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := fmt.Fprintln(c, text); err != nil {
		t.Fatal(err)
	}
}

func expectLine(t *testing.T, c net.Conn, want string) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	got, err := bufio.NewReader(io.LimitReader(c, int64(len(want)+1))).ReadString('\n')
	if err != nil || got != want+"\n" {
		t.Fatalf("heard %q (%v), want %q", got, err, want)
	}
}

// expectSilence fails the test if any data arrives within a short time. A slow machine can only delay
// data, so it cannot cause a false failure.
func expectSilence(t *testing.T, c net.Conn) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if n, err := c.Read(make([]byte, 1)); n > 0 || err == io.EOF {
		t.Fatalf("read %d bytes (%v) over a cut link", n, err)
	}
}

func TestCutHoldsAndHealDelivers(t *testing.T) {
	for name, l := range map[string]Link{"there": {"a", "b"}, "back": {"b", "a"}} {
		m, dial := newTestMesh(t)
		old := dial()
		writeLine(t, old, "before")
		expectLine(t, old, "before")
		m.Set(l, Condition{Cut: true})
		writeLine(t, old, "during")
		expectSilence(t, old)
		fresh := dial()
		writeLine(t, fresh, "hello")
		expectSilence(t, fresh)
		m.Clear(l)
		expectLine(t, old, "during")
		expectLine(t, fresh, "hello")
		if t.Failed() {
			t.Fatalf("cutting %s", name)
		}
	}
}

func TestOtherLinksAreUnaffected(t *testing.T) {
	m, dial := newTestMesh(t)
	m.Set(Link{"c", "b"}, Condition{Cut: true})
	c := dial()
	writeLine(t, c, "hello")
	expectLine(t, c, "hello")
}

func TestLatencyKeepsOrderAndDelays(t *testing.T) {
	m, dial := newTestMesh(t)
	const latency = 30 * time.Millisecond
	m.Set(Link{"a", "b"}, Condition{Latency: latency, Jitter: latency, StallChance: 0.5, Stall: latency})
	c := dial()
	start := time.Now()
	for i := range 5 {
		writeLine(t, c, fmt.Sprint(i))
	}
	for i := range 5 {
		expectLine(t, c, fmt.Sprint(i))
	}
	if took := time.Since(start); took < latency {
		t.Errorf("took %v, less than the latency", took)
	}
}

func TestResponseIsDroppedAfterTheRequestArrives(t *testing.T) {
	received := make(chan string, 1)
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		line, _ := bufio.NewReader(c).ReadString('\n')
		received <- line
		fmt.Fprintln(c, "done")
	}()
	m := New(1)
	defer m.Close()
	addr, err := m.Listen("b/http", "b", l.Addr().String(), As("clients"))
	if err != nil {
		t.Fatal(err)
	}
	m.Set(Link{"b", "clients"}, Condition{DropAnswers: 1})
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	writeLine(t, c, "please")
	if got := <-received; got != "please\n" {
		t.Errorf("the server received %q", got)
	}
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	if n, err := c.Read(make([]byte, 10)); n > 0 || err == nil {
		t.Errorf("read %d bytes of a dropped answer (%v)", n, err)
	}
}

func TestResetEndsTheConnection(t *testing.T) {
	m, dial := newTestMesh(t)
	m.Set(Link{"a", "b"}, Condition{ResetChance: 1})
	c := dial()
	writeLine(t, c, "hello")
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	if n, err := c.Read(make([]byte, 10)); n > 0 || err == nil || os.IsTimeout(err) {
		t.Errorf("read %d bytes (%v)", n, err)
	}
}

func TestClosedPortResets(t *testing.T) {
	m := New(1)
	defer m.Close()
	addr, err := m.Listen("b/peer", "b", strings.TrimPrefix(parts.RefusingURL(t), "http://"), As("a"))
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return // The reset arrived before the dial returned.
	}
	defer c.Close()
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := c.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("read ended with %v", err)
	}
}

func TestDialerIsFoundByItsProcess(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	out, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	in, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	remote, local := in.RemoteAddr().(*net.TCPAddr), in.LocalAddr().(*net.TCPAddr)
	me := ByOwner(func() map[int]string { return map[int]string{1 << 30: "other", os.Getpid(): "me"} })
	if got := me(remote, local); got != "me" {
		t.Errorf("the dialer is %q", got)
	}
	nobody := ByOwner(func() map[int]string { return map[int]string{1 << 30: "other"} })
	if got := nobody(remote, local); got != "" {
		t.Errorf("a stranger is %q", got)
	}
}

// The function that ByOwner returns looks up which process owns a connection. Each of many concurrent
// lookups must get the result for its own connection.
func TestOwnersOfManyConnections(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	me := ByOwner(func() map[int]string { return map[int]string{os.Getpid(): "me"} })
	var asking sync.WaitGroup
	for range 50 {
		out, err := net.Dial("tcp4", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		own, peer := out.LocalAddr().(*net.TCPAddr), out.RemoteAddr().(*net.TCPAddr)
		asking.Go(func() {
			if got := me(own, peer); got != "me" {
				t.Errorf("the owner of %v is %q", own, got)
			}
			if got := me(&net.TCPAddr{IP: own.IP, Port: 1}, peer); got != "" {
				t.Errorf("the owner of nothing is %q", got)
			}
		})
	}
	asking.Wait()
}

func TestDelayCombinesWithConditions(t *testing.T) {
	m, dial := newTestMesh(t)
	there := Link{"a", "b"}
	m.SetDelay(time.Hour, "clients")
	m.Set(there, Condition{Latency: time.Minute})
	m.Set(Link{"b", "a"}, Condition{Cut: true})
	expect := func(l Link, want Condition) {
		t.Helper()
		if got, _, _ := m.condition(l); got != want {
			t.Errorf("%v has the condition %+v, want %+v", l, got, want)
		}
	}
	expect(there, Condition{Latency: time.Hour + time.Minute})
	expect(Link{"b", "a"}, Condition{Cut: true, Latency: time.Hour})
	expect(Link{"clients", "b"}, Condition{})
	expect(Link{"b", "clients"}, Condition{})
	m.Clear()
	expect(there, Condition{Latency: time.Hour})

	m.SetDelay(200*time.Millisecond, "clients")
	c := dial()
	writeLine(t, c, "hello")
	expectLine(t, c, "hello")
}

func TestLatencyDoesNotLimitBandwidth(t *testing.T) {
	w, data := newWire(), make([]byte, chunkBytes)
	const chunks = 4 * bufferBytes / chunkBytes
	for range chunks { // This loop would block if the wire limited the bytes in transit.
		w.put(chunk{data, time.Now().Add(time.Hour)})
	}
	w.close()
	taken := 0
	for _, more := w.take(); more; _, more = w.take() {
		taken++
	}
	if taken != chunks {
		t.Errorf("%d of %d chunks arrived", taken, chunks)
	}
}

func TestAStalledReceiverBlocksTheSender(t *testing.T) {
	w := newWire()
	w.put(chunk{data: make([]byte, bufferBytes)})
	accepted := make(chan bool)
	go func() { accepted <- w.put(chunk{data: []byte{1}}) }()
	select {
	case <-accepted:
		t.Fatal("a full wire accepted another chunk")
	case <-time.After(50 * time.Millisecond): // A slow machine cannot cause a false failure here.
	}
	w.take()
	if !<-accepted {
		t.Error("the chunk was not accepted after the receiver had read")
	}
}
