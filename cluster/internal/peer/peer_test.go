package peer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
)

func TestPreamble(t *testing.T) {
	good := Preamble{Version: ProtocolVersion, Kind: KindLink, Cluster: "c1", From: "a/0123456789abcdef", To: "b/0123456789abcdef", Address: "host:1", Started: 1 << 40}
	got, err := ReadPreamble(bytes.NewReader(good.Bytes()))
	if err != nil || got != good {
		t.Fatalf("got %+v, %v", got, err)
	}
	for n := range good.Bytes() {
		if _, err := ReadPreamble(bytes.NewReader(good.Bytes()[:n])); !errors.Is(err, errNoPreamble) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
	for _, tt := range []struct {
		change  func(*Preamble)
		cluster string
		want    Admission
	}{
		{func(*Preamble) {}, "c1", Admitted},
		{func(p *Preamble) { p.To = "b/ffffffffffffffff" }, "c1", WrongNode},
		{func(*Preamble) {}, "c2", WrongCluster},
		{func(p *Preamble) { p.Cluster = "" }, "c1", WrongCluster},
		{func(*Preamble) {}, "", NotReady},
	} {
		p := good
		tt.change(&p)
		if got := p.Check(good.To, tt.cluster); got != tt.want || (got == Admitted) != (got.Err() == nil) {
			t.Errorf("%+v in %q: %d, want %d", p, tt.cluster, got, tt.want)
		}
	}
}

func FuzzPreamble(f *testing.F) {
	f.Add(Preamble{ProtocolVersion, KindRaft, "c", "a/1", "b/2", "", 0}.Bytes())
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bytes.NewReader(data)
		p, err := ReadPreamble(r)
		if err == nil && !bytes.Equal(p.Bytes(), data[:len(data)-r.Len()]) {
			t.Errorf("%x became %+v", data, p)
		}
	})
}

func TestFrames(t *testing.T) {
	for _, f := range []Frame{{FramePing, 1, nil}, {FramePropose, 1 << 60, []byte("x")}, {FrameQueryResult, 2, bytes.Repeat([]byte("ab"), ChunkBytes)}} {
		got, err := ReadFrame(bytes.NewReader(f.Append(nil)))
		if err != nil || got.Type != f.Type || got.ID != f.ID || !bytes.Equal(got.Payload, f.Payload) {
			t.Errorf("frame %d: %v", f.Type, err)
		}
	}
	head := Frame{Type: FramePing}.Append(nil)
	copy(head, []byte{0xff, 0xff, 0xff, 0xff})
	if _, err := ReadFrame(bytes.NewReader(head)); !errors.Is(err, ErrBadFrame) {
		t.Errorf("a frame of 4 GiB: %v", err)
	}
	// A frame that claims a huge length must not make ReadFrame allocate more than one chunk before the data
	// arrives.
	binary.BigEndian.PutUint32(head, maxFrameBytes)
	if n := testing.AllocsPerRun(1, func() {
		if _, err := ReadFrame(bytes.NewReader(head)); !errors.Is(err, io.EOF) {
			t.Errorf("a frame that does not come: %v", err)
		}
	}); n > 10 {
		t.Errorf("%v allocations", n)
	}
}

// A leader can append entries before it has fsynced them. After it steps down, its responses to Raft
// requests may acknowledge those entries. The responses must therefore wait until the log is fsynced, so
// that they remain true after a power failure. The requests that the node sends need not wait.
func TestRaftResponsesWaitForTheFsync(t *testing.T) {
	var happened []string
	layer := &streamLayer{open: make(map[*raftConn]struct{}), awaitFsync: func() { happened = append(happened, "flushed") }}
	for _, answers := range []bool{true, false} {
		conn, err := layer.track(writes{tell: func() { happened = append(happened, "written") }}, "b/1", answers)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(nil); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"flushed", "written", "written"}; !slices.Equal(happened, want) {
		t.Errorf("happened: %v, want %v", happened, want)
	}
}

// writes is a connection that reports each write.
type writes struct {
	net.Conn
	tell func()
}

func (w writes) Write(b []byte) (int, error) {
	w.tell()
	return len(b), nil
}

func TestLinkSupportsOnlyReportedFrameTypes(t *testing.T) {
	l := new(Link)
	l.SetProcess(Process{LastFrame: LastFrameType})
	if !l.Supports(LastFrameType) || l.Supports(LastFrameType+1) {
		t.Error("a peer must get exactly the frames that it reported")
	}
}
