package proxy

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// ByOwner identifies a connection by the process that owns its other end. The argument is a function that
// returns the candidate processes, as a map from process id to name.
func ByOwner(names func() map[int]string) Identify {
	o := &owners{names: names}
	return func(remote, local *net.TCPAddr) string {
		l := &lookup{socket: socket{tableAddress(remote), tableAddress(local)}, found: make(chan string, 1)}
		o.find(l)
		return <-l.found
	}
}

// As attributes every connection to the same party. A party is a named end of a connection, such as a
// node.
func As(party string) Identify {
	return func(_, _ *net.TCPAddr) string { return party }
}

// owners finds the processes that own sockets. Reading the kernel's tables takes milliseconds, so each
// read serves all the lookups that were waiting when the read began.
type owners struct {
	names func() map[int]string

	mu      sync.Mutex
	waiting []*lookup
	reading bool
}

// lookup is a request for the owner of one socket.
type lookup struct {
	socket socket
	found  chan string // receives the owner's name, or "" if it is unknown
}

// socket holds the local and remote addresses of a connection, in the format of the kernel's
// table.
type socket struct{ own, peer string }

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
		wanted := map[socket]string{}
		for _, l := range pending {
			wanted[l.socket] = ""
		}
		readInodes("/proc/net/tcp", wanted)
		owner := ownersOf(o.names())
		for _, l := range pending {
			l.found <- owner[wanted[l.socket]]
		}
	}
}

// readInodes sets the inode of each wanted socket from the kernel's table of IPv4 connections.
// It skips sockets that are not in the table.
func readInodes(table string, wanted map[socket]string) {
	f, err := os.Open(table)
	if err != nil {
		return
	}
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		// Split only the wanted lines into fields, because splitting every line is slow under the race detector. A
		// slow scan would make dials to the proxy time out, and each repeated dial would add another line to the
		// kernel's connection table.
		_, line, _ := strings.Cut(s.Text(), ": ")
		own, line, _ := strings.Cut(line, " ")
		peer, line, _ := strings.Cut(line, " ")
		key := socket{own, peer}
		if _, ok := wanted[key]; !ok {
			continue
		}
		if fields := strings.Fields(line); len(fields) > 6 {
			wanted[key] = fields[6]
		}
	}
}

// tableAddress formats an address as /proc/net/tcp does: the IP address as a hexadecimal number in native
// byte order, followed by the port.
func tableAddress(a *net.TCPAddr) string {
	ip := a.IP.To4()
	if ip == nil {
		return ""
	}
	var raw [4]byte
	binary.BigEndian.PutUint32(raw[:], binary.NativeEndian.Uint32(ip))
	return strings.ToUpper(hex.EncodeToString(raw[:])) + fmt.Sprintf(":%04X", a.Port)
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
