package proxy

import (
	"encoding/binary"
	"fmt"
	"net"
	"syscall"
)

// inodeOf returns the inode of an IPv4 connection's socket, or "" if there is none. It asks the kernel for that
// one socket, as sock_diag(7) describes. A scan of /proc/net/tcp is so slow on a busy machine that dials to the
// proxy time out, and each repeated dial makes the next scan longer.
func inodeOf(own, peer *net.TCPAddr) string {
	const (
		diagByFamily = 20                        // SOCK_DIAG_BY_FAMILY
		inodeOffset  = syscall.NLMSG_HDRLEN + 68 // of idiag_inode in the response
	)
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return ""
	}
	defer syscall.Close(fd)
	r := diagRequest{family: syscall.AF_INET, protocol: syscall.IPPROTO_TCP, cookie: ^uint64(0)}
	r.header = syscall.NlMsghdr{Len: uint32(binary.Size(r)), Type: diagByFamily, Flags: syscall.NLM_F_REQUEST}
	for i, a := range []*net.TCPAddr{own, peer} {
		binary.BigEndian.PutUint16(r.ports[i][:], uint16(a.Port))
		copy(r.addresses[i][:], a.IP.To4())
	}
	request, _ := binary.Append(nil, binary.NativeEndian, r) // A value of fixed size can always be encoded.
	if _, err := syscall.Write(fd, request); err != nil {
		return ""
	}
	response := make([]byte, 512)
	if _, err := syscall.Read(fd, response); err != nil || binary.NativeEndian.Uint16(response[4:]) != diagByFamily {
		return ""
	}
	return fmt.Sprint(binary.NativeEndian.Uint32(response[inodeOffset:]))
}

// diagRequest is a netlink message that holds an inet_diag_req_v2.
type diagRequest struct {
	header           syscall.NlMsghdr
	family, protocol uint8
	_                [6]byte
	ports            [2][2]byte
	addresses        [2][16]byte
	_                uint32
	cookie           uint64 // All ones match any socket.
}
