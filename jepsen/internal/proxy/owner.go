package proxy

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// ByOwner identifies a connection by the process that owns its other end. The argument is a function that
// returns the candidate processes, as a map from process id to name.
func ByOwner(names func() map[int]string) Identify {
	o := &owners{names: names}
	return func(remote, local *net.TCPAddr) string {
		l := &lookup{inode: inodeOf(remote, local), found: make(chan string, 1)}
		o.find(l)
		return <-l.found
	}
}

// As attributes every connection to the same party. A party is a named end of a connection, such as a
// node.
func As(party string) Identify {
	return func(_, _ *net.TCPAddr) string { return party }
}

// owners finds the processes that own sockets. Reading their file descriptors takes milliseconds, so each
// read serves all the lookups that were waiting when the read began.
type owners struct {
	names func() map[int]string

	mu      sync.Mutex
	waiting []*lookup
	reading bool
}

// lookup is a request for the owner of one socket.
type lookup struct {
	inode string
	found chan string // receives the owner's name, or "" if it is unknown
}

func (o *owners) find(l *lookup) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.waiting = append(o.waiting, l)
	if !o.reading {
		o.reading = true
		go o.read()
	}
}

// read serves lookups until none are waiting.
func (o *owners) read() {
	for {
		o.mu.Lock()
		pending := o.waiting
		o.waiting = nil
		o.reading = len(pending) > 0
		o.mu.Unlock()
		if len(pending) == 0 {
			return
		}
		owner := ownersOf(o.names())
		for _, l := range pending {
			l.found <- owner[l.inode]
		}
	}
}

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

// ownersOf maps the inode of each open socket to the name of the process that owns it.
func ownersOf(names map[int]string) map[string]string {
	owner := map[string]string{}
	for pid, name := range names {
		links, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		if err != nil {
			continue // Glob fails only for an invalid pattern.
		}
		for _, l := range links {
			if to, err := os.Readlink(l); err == nil {
				if inode, ok := strings.CutPrefix(to, "socket:["); ok {
					owner[strings.TrimSuffix(inode, "]")] = name
				}
			}
		}
	}
	return owner
}
