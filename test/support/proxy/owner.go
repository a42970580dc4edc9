package proxy

import (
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
