package deploy

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// These ports lie below the kernel's ephemeral range, so that an outgoing connection cannot
// occupy the port of a node that is down.
const (
	firstPort = 15_000
	lastPort  = 30_000
)

// reservations holds the ports that this process has reserved. A reservation prevents every test process,
// including this one, from choosing the port of a node that is down. Each reservation is an abstract Unix
// socket, with the same naming scheme as in package test/support/parts.
var reservations struct {
	sync.Mutex
	held []net.Listener
}

// freeAddress reserves a loopback port that is free for TCP and UDP. It tries random ports that do not
// depend on the run's seed, because several harnesses may be searching for ports at the same time.
func freeAddress() (string, error) {
	reservations.Lock()
	defer reservations.Unlock()
	for range 1000 {
		addr := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.IntN(lastPort-firstPort))
		reservation, err := net.Listen("unix", "@spoolraft-test-"+addr)
		if err != nil {
			continue
		}
		if isFree(addr) {
			reservations.held = append(reservations.held, reservation)
			return addr, nil
		}
		reservation.Close()
	}
	return "", errors.New("no loopback port is free")
}

func isFree(addr string) bool {
	l, err := net.Listen("tcp4", addr)
	if err != nil {
		return false
	}
	defer l.Close()
	u, err := net.ListenPacket("udp4", addr)
	if err != nil {
		return false
	}
	u.Close()
	return true
}
