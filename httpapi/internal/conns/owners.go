package conns

import (
	"hash/maphash"
	"net/netip"
)

var addressSeed = maphash.MakeSeed()

// AddressOwner returns a hash that identifies the machine at a remote address. All addresses of an IPv6
// /64 network count as one machine, because a machine may use any of them.
func AddressOwner(remote string) uint64 {
	parsed, _ := netip.ParseAddrPort(remote)
	address := parsed.Addr().Unmap()
	bytes := address.As16()
	if address.Is6() {
		return maphash.Bytes(addressSeed, bytes[:8])
	}
	return maphash.Bytes(addressSeed, bytes[:])
}

// owners groups connections by their owner, which is the client's API key or its address. The lock of
// [Clients] guards it.
type owners struct {
	sockets map[uint64][]*socket
	total   int
}

func (o *owners) add(s *socket, owner uint64) {
	if o.sockets == nil {
		o.sockets = make(map[uint64][]*socket)
	}
	s.owner.Store(owner)
	s.in, s.index = o, len(o.sockets[owner])
	o.sockets[owner] = append(o.sockets[owner], s)
	o.total++
}

func (o *owners) remove(s *socket) {
	owner := s.owner.Load()
	all := o.sockets[owner]
	last := len(all) - 1
	all[last].index = s.index
	all[s.index], all[last] = all[last], nil
	if o.sockets[owner] = all[:last]; last == 0 {
		delete(o.sockets, owner)
	}
	s.in = nil
	o.total--
}

// leastNeeded returns the best connection to close, and the number of connections that its owner has. It
// considers only the owners with the most connections, and picks their least recently used connection. The
// set must not be empty.
func (o *owners) leastNeeded() (found *socket, count int) {
	for _, all := range o.sockets {
		if len(all) < count {
			continue
		}
		if len(all) > count {
			found, count = all[0], len(all)
		}
		for _, s := range all {
			if s.usedAt.Load() < found.usedAt.Load() {
				found = s
			}
		}
	}
	return found, count
}
