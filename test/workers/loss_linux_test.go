package workers

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spoolraft/spoolraft/client"
)

// lossFor outlasts the quickest keepalive probes of any client.
const lossFor = 13 * time.Second

// packetLoss checks that a request whose retry may be impossible outlasts an outage of the network in its first attempt.
// That is the job itself for "work --url", and a handler's send without a key for the other workers.
func packetLoss(t *testing.T, k kind, on target) {
	s := newSite(t, k, on, client.Settings{MaxRetries: new(0)})
	create(t, func() (any, error) { return s.CreateQueue(t.Context(), "next", client.Settings{}) })
	outages := make(chan error, 100)
	s.proxy(func(*http.Request) {}, func(r *http.Response) {
		if strings.HasSuffix(r.Request.URL.Path, "/next/send") {
			outages <- dropPackets(r.Request)
		}
	})
	s.send("forward")
	var worker *process
	if k.name == urlKind {
		worker = s.startPosting(func(_ http.ResponseWriter, r *http.Request, _ *process) {
			_, _ = io.Copy(io.Discard, r.Body)
			outages <- dropPackets(r)
		})
	} else {
		worker = s.start()
	}
	stats := s.await("the job is settled", func(c client.Counts) bool { return c.AckedTotal+c.FailedTotal+c.ReleasedTotal > 0 })
	if stats.AckedTotal != 1 || len(outages) != 1 {
		t.Fatalf("after %d outages, the queue is %+v", len(outages), stats.Stats)
	}
	err := <-outages
	if errors.Is(err, unix.EPERM) {
		t.Skip("this kernel lets only root filter a TCP socket")
	}
	must(t, err)
	worker.stop()
}

// dropPackets makes the kernel discard all that arrives on a request's connection, including probes, for lossFor.
func dropPackets(r *http.Request) (err error) {
	socket, err := r.Context().Value(connectionKey{}).(*net.TCPConn).SyscallConn()
	if err != nil {
		return err
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	closed := socket.Control(func(fd uintptr) {
		if err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll); err == nil {
			time.Sleep(lossFor)
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		}
	})
	return errors.Join(closed, err)
}
