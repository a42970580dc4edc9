package simnet

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelayAndBandwidthOfALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(rand.NewPCG(1, 1), time.Microsecond)
		connect := func() (a, b net.Conn) {
			l, _ := n.Host("b").Listen("b:0")
			a, err := n.Host("a").Dial(t.Context(), l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			b, _ = l.Accept()
			return a, b
		}
		const rate = 1 << 20
		transfer := func(what string, from, to net.Conn, want time.Duration) {
			begun := time.Now()
			go from.Write(make([]byte, rate))
			if _, err := io.CopyN(io.Discard, to, rate); err != nil || time.Since(begun).Round(time.Second/10) != want {
				t.Errorf("%s took %v, want %v: %v", what, time.Since(begun), want, err)
			}
		}
		a, b := connect()
		n.Limit("a", "b", rate)
		n.Delay("a", "b", 3*time.Second)
		transfer("a transfer", a, b, 4*time.Second)
		transfer("the opposite direction", b, a, 0)
		rival, _ := connect()
		go rival.Write(make([]byte, 3*rate))
		transfer("a transfer beside a larger one", a, b, 5*time.Second)
		begun := time.Now()
		if _, err := a.Write(make([]byte, alertBytes)); err != nil || time.Since(begun) > 0 {
			t.Errorf("a TLS alert on a busy link took %v: %v", time.Since(begun), err)
		}
		a.SetDeadline(time.Now().Add(time.Second / 2))
		if _, err := a.Write(make([]byte, rate)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a write that outlasts its deadline returns %v", err)
		}
	})
}
