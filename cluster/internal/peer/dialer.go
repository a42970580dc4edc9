package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Dialer opens connections to peers. If a dial fails, the peer has received no request. The timeout of a
// dial applies separately to each of its round trips: TCP, TLS and the preamble.
type Dialer struct {
	Self        member.ID
	Started     int64 // the number that identifies this start of the node's process; see [Preamble]
	Network     Network
	Credentials Credentials // nil if connections are not encrypted

	Cluster    func() string
	Version    func(Kind) uint8                           // the version to put in the preamble
	Advertised func() string                              // this node's address, for the preamble
	Lookup     func(node, instance string) (string, bool) // a member's last known address
}

// Dial connects to a member at its last known address. The cluster is a parameter because
// a joining node calls a cluster that it does not belong to yet.
func (d *Dialer) Dial(cluster string, kind Kind, to member.ID, timeout time.Duration) (net.Conn, error) {
	address, ok := d.Lookup(to.Node(), to.Instance())
	if !ok {
		return nil, fmt.Errorf("%s: its address is not known", to)
	}
	return d.dial(address, cluster, kind, to, timeout)
}

// DialAddress connects to a member of this node's cluster at the given address.
func (d *Dialer) DialAddress(address string, kind Kind, to member.ID, timeout time.Duration) (net.Conn, error) {
	return d.dial(address, d.Cluster(), kind, to, timeout)
}

func (d *Dialer) dial(address, cluster string, kind Kind, to member.ID, timeout time.Duration) (net.Conn, error) {
	if own, _ := d.Lookup(d.Self.Node(), d.Self.Instance()); own == address {
		return nil, fmt.Errorf("%s: it was last announced at %s, which is this node's own address: if it runs elsewhere, start each node with its own --advertise", to, address)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	raw, err := d.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := ClientHandshake(ctx, d.Credentials, raw, to.Node())
	if err != nil {
		raw.Close()
		return nil, fmt.Errorf("%s: %w", to, err)
	}
	p := Preamble{Version: d.Version(kind), Kind: kind, Cluster: cluster, From: d.Self, To: to, Address: d.Advertised(), Started: d.Started}
	if err := d.sendPreamble(conn, p, time.Now().Add(timeout)); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", to, err)
	}
	return conn, nil
}

// sendPreamble writes the preamble and waits for the peer to admit the connection.
func (d *Dialer) sendPreamble(conn net.Conn, p Preamble, deadline time.Time) error {
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := conn.Write(p.Bytes()); err != nil {
		return err
	}
	var response [1]byte
	if _, err := io.ReadFull(conn, response[:]); errors.Is(err, io.EOF) && d.Credentials == nil {
		return errors.New("it closed the connection: it may use --peer-tls, which this node does not")
	} else if err != nil {
		return err
	}
	if err := Admission(response[0]).Err(); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}
