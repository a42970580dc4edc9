// Package slow gives unmodified programs a slow network and a slow disk.
package slow

import (
	"bytes"
	"net"
	"time"
)

// Link relays connections to target and delays all data by oneWay in each direction, until the
// listener is closed.
func Link(l net.Listener, target string, oneWay time.Duration) {
	for {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", target)
		if err != nil {
			in.Close()
			continue
		}
		go forward(in, out, oneWay)
		go forward(out, in, oneWay)
	}
}

type packet struct {
	arrival time.Time
	data    []byte
}

// forward copies data with a delay. It keeps reading while earlier data is in transit, so the
// delay does not limit bandwidth.
func forward(from, to net.Conn, oneWay time.Duration) {
	transit := make(chan packet, 4096)
	defer close(transit)
	go func() {
		defer to.Close()
		for p := range transit {
			time.Sleep(time.Until(p.arrival))
			if _, err := to.Write(p.data); err != nil {
				from.Close()
			}
		}
	}()
	buffer := make([]byte, 256<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		transit <- packet{time.Now().Add(oneWay), bytes.Clone(buffer[:n])}
	}
}
