package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// ProtocolVersion is the version of the peer protocol.
const ProtocolVersion = 1

const (
	preambleMagic = "SPLR"
	maxNameLen    = 255 // the longest name in a preamble
)

// Kind says what a connection is used for.
type Kind uint8

// These are the kinds of connections. KindRaft carries Raft's RPCs, and KindLink carries the frames of a
// [Link].
const (
	KindRaft Kind = 1
	KindLink Kind = 2
)

// Preamble opens every connection. The acceptor responds with an [Admission].
type Preamble struct {
	Version  uint8 // ProtocolVersion or, on a Raft connection, the fsm.Version that a node must support to read the caller's log entries
	Kind     Kind
	Cluster  string
	From, To member.ID
	Address  string // the caller's peer port; an empty host means the connection's source address
	Started  int64  // identifies the caller's process, and grows with every start
}

// Admission is the acceptor's one-byte response to a preamble.
type Admission uint8

// These are the responses to a [Preamble], the header with which a dialing node identifies itself and the
// node that it wants to reach.
const (
	Admitted     Admission = 0
	WrongNode    Admission = 1 // another node has this address now
	WrongCluster Admission = 2
	WrongVersion Admission = 3
	NotReady     Admission = 4 // the node is starting or stopping
	WrongName    Admission = 5 // the caller's certificate belongs to another node
)

// Err describes a rejection from the caller's point of view. It is nil for [Admitted].
func (a Admission) Err() error {
	switch a {
	case Admitted:
		return nil
	case WrongNode:
		return errors.New("another node responds at its address")
	case WrongCluster:
		return errors.New("it belongs to another cluster")
	case WrongVersion:
		return errors.New("it uses another version of the peer protocol")
	case NotReady:
		return errors.New("it is not ready")
	case WrongName:
		return errors.New("it rejects this node, whose certificate does not name its node id")
	default:
		return errors.New("its response is not in the peer protocol")
	}
}

var errNoPreamble = errors.New("the connection does not use the peer protocol")

// Bytes encodes the preamble.
func (p Preamble) Bytes() []byte {
	b := append([]byte(preambleMagic), p.Version, byte(p.Kind))
	for _, s := range [...]string{p.Cluster, string(p.From), string(p.To), p.Address} {
		s = s[:min(len(s), maxNameLen)]
		b = append(append(b, byte(len(s))), s...)
	}
	return binary.BigEndian.AppendUint64(b, uint64(p.Started))
}

// ReadPreamble decodes the [Preamble], the header that opens every connection between nodes. It reads no
// bytes beyond that header.
func ReadPreamble(r io.Reader) (p Preamble, err error) {
	var head [len(preambleMagic) + 2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return p, fmt.Errorf("%w: %w", errNoPreamble, err)
	}
	p.Version, p.Kind = head[len(preambleMagic)], Kind(head[len(preambleMagic)+1])
	if string(head[:len(preambleMagic)]) != preambleMagic || (p.Kind != KindRaft && p.Kind != KindLink) {
		return p, errNoPreamble
	}
	var names [4]string
	for i := range names {
		var buf [1 + maxNameLen]byte
		if _, err := io.ReadFull(r, buf[:1]); err != nil {
			return p, fmt.Errorf("%w: %w", errNoPreamble, err)
		}
		n := int(buf[0])
		if _, err := io.ReadFull(r, buf[1:1+n]); err != nil {
			return p, fmt.Errorf("%w: %w", errNoPreamble, err)
		}
		names[i] = string(buf[1 : 1+n])
	}
	var started [8]byte
	if _, err := io.ReadFull(r, started[:]); err != nil {
		return p, fmt.Errorf("%w: %w", errNoPreamble, err)
	}
	p.Cluster, p.From, p.To, p.Address = names[0], member.ID(names[1]), member.ID(names[2]), names[3]
	p.Started = int64(binary.BigEndian.Uint64(started[:]))
	return p, nil
}

// Check verifies that the preamble is addressed to the member self and to the given cluster. The cluster
// is "" if this node is not in a cluster yet. Check does not examine the version.
func (p Preamble) Check(self member.ID, cluster string) Admission {
	switch {
	case p.To != self:
		return WrongNode
	case cluster == "":
		return NotReady
	case p.Cluster != cluster:
		return WrongCluster
	default:
		return Admitted
	}
}
