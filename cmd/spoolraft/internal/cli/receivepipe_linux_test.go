package cli

import (
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/test/support/await"
)

func socketPair() (r, w *os.File, err error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	return os.NewFile(uintptr(ends[0]), "reader"), os.NewFile(uintptr(ends[1]), "writer"), err
}

func TestRecvAcksOnlyWhatHasLeftItsPipe(t *testing.T) {
	t.Parallel()
	for flags, open := range map[string]func() (r, w *os.File, err error){
		"--count 9": os.Pipe, "--follow": os.Pipe, "--count 9 --per-group 9": os.Pipe, "--count 8": socketPair,
	} {
		s := newShell(t)
		s.ok("queue create q --lease-timeout 2s")
		s.exits(exit.Done, "", "one\ntwo\nsix\n", "send q --lines --group g")
		reader, writer, err := open()
		if err != nil {
			t.Fatal(err)
		}
		defer writer.Close()
		ended := make(chan int)
		go func() {
			ended <- Run(t.Context(), s.args("recv q --ack --raw "+flags), strings.NewReader(""), writer, io.Discard)
		}()
		if _, err := io.ReadFull(reader, make([]byte, len("one"+"t"))); err != nil {
			t.Fatal(err)
		}
		leaseEnd := func() int64 {
			page, err := s.api.Messages(t.Context(), "q", client.MessageList{})
			if err != nil || len(page.Items) != 2 {
				t.Fatalf("%s: the queue has %+v (%v)", flags, page, err)
			}
			return page.Items[0].LeaseExpiresAt.UnixMilli()
		}
		first := leaseEnd()
		await.Until(t, "the lease of the message in the pipe is renewed", func() bool { return leaseEnd() > first })
		reader.Close()
		if code, counts := <-ended, s.counts("q"); code != exit.Unknown || counts.Visible != 2 || counts.AckedTotal != 1 {
			t.Errorf("%s: exit code %d, %+v", flags, code, counts)
		}
	}
}
