package cluster

import (
	"context"
	"net"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

// trackedDials is a network that knows which dialed connections their node has not closed.
type trackedDials struct {
	Network
	open *sync.Map // the address of each net.Conn
}

func (d trackedDials) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	d.open.Store(conn, address)
	return trackedConn{conn, d.open}, nil
}

type trackedConn struct {
	net.Conn
	open *sync.Map
}

func (c trackedConn) Close() error {
	c.open.Delete(c.Conn)
	return c.Conn.Close()
}

// A former leader sends nothing on its idle connections, so it never notices that they are broken.
func TestNoConnectionToARemovedMemberStaysOpen(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var open sync.Map
		c := newCluster(t, 3, func(_ string, cfg *Config) { cfg.Network = trackedDials{cfg.Network, &open} })
		c.settled()
		former, followers := c.leader(), c.followers()
		next, removed := name(followers[0]), name(followers[1])
		if _, err := former.Transfer(t.Context(), next); err != nil {
			t.Fatal(err)
		}
		address := c.addressOf(removed)
		connections := func() (count int) {
			for _, dialed := range open.Range {
				if dialed == address {
					count++
				}
			}
			return count
		}
		if connections() == 0 {
			t.Fatal("no connection to the member was tracked")
		}
		c.stop(removed)
		if err := former.Remove(t.Context(), removed, ""); err != nil {
			t.Fatal(err)
		}
		await.UntilState(t, "all connections to the removed member are closed", func() (bool, int) {
			return connections() == 0, connections()
		})
	})
}
