package fsm_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// tenantNumber returns the name of a tenant. It has eight bytes, and is not in the order of i.
func tenantNumber(i int) string { return fmt.Sprintf("%08x", uint32(i)*2_654_435_761) }

// fillTenants sends n empty messages, which the given number of tenants take turns to send.
func (l *load) fillTenants(n, tenants int) {
	l.apply(fsm.AdoptRules(fsm.Tenants, false))
	l.each(n, func(i int) fsm.Command { return sendAs(tenantNumber(i % tenants)) })
}

func TestTenantsLeaveNothingBehind(t *testing.T) {
	const n = 20_000
	l := newLoad(t)
	bytes := l.growth(func() {
		l.fillTenants(n, n)
		l.each(n, func(int) fsm.Command { return recv("q") })
		l.onFirstLease(n, fsm.Command{Op: fsm.OpAck})
	})
	if bytes/n > 4 {
		t.Errorf("%.1f bytes remain of each tenant", bytes/n)
	}
}

// BenchmarkReceiveBehindLimited measures cycles beside a limited tenant. Its backlog must not matter.
func BenchmarkReceiveBehindLimited(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000, 10_000_000} {
		b.Run("backlog="+strconv.Itoa(n), func(b *testing.B) {
			l := newLoad(b)
			l.fillTenants(n, 1)
			l.apply(limitTenants("q", 1), fsm.Command{Op: fsm.OpReceive, Queue: "q", HasLease: true, LeaseSeconds: 86_400})
			l.spill()
			c := sendAs("free")
			for b.Loop() {
				l.cycle(c)
			}
		})
	}
}

// BenchmarkReceiveAmongTenants measures a receive and an ack in a backlog that tenants share
// equally. With 0 tenants, the messages have none. The sends that refill the backlog are not timed.
func BenchmarkReceiveAmongTenants(b *testing.B) {
	for _, tt := range []struct{ messages, tenants int }{{1_000_000, 0}, {1_000_000, 100}, {1_000_000, 100_000}, {100_000, 100_000}, {1_000_000, 1_000_000}} {
		b.Run(fmt.Sprintf("messages=%d,tenants=%d", tt.messages, tt.tenants), func(b *testing.B) {
			l := newLoad(b)
			l.apply(fsm.AdoptRules(fsm.Tenants, false))
			sent := 0
			next := func(int) fsm.Command {
				if sent++; tt.tenants == 0 {
					return send("q", "")
				}
				return sendAs(tenantNumber(sent % tt.tenants))
			}
			l.each(tt.messages, next)
			for i := 1; b.Loop(); i++ {
				l.apply(withLease(fsm.OpAck, l.apply(recv("q"))[0]))
				if i%10_000 == 0 {
					b.StopTimer()
					l.each(10_000, next)
					b.StartTimer()
				}
			}
		})
	}
}
