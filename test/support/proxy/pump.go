package proxy

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/test/support/dice"
)

// chunkBytes is the maximum size of one read.
const chunkBytes = 32 << 10

// pair holds the client and upstream sides of one proxied connection.
type pair struct {
	mesh    *Mesh
	a, up   *net.TCPConn
	gone    chan struct{} // closed when the pair is torn down
	once    sync.Once
	pending atomic.Bool // whether the client has sent data since the last response
}

func newPair(m *Mesh, a, up *net.TCPConn) *pair {
	return &pair{mesh: m, a: a, up: up, gone: make(chan struct{})}
}

// reset closes both sides with a TCP reset.
func (p *pair) reset() {
	p.once.Do(func() {
		close(p.gone)
		for _, c := range []*net.TCPConn{p.a, p.up} {
			_ = c.SetLinger(0) // This fails only if the connection is already closed.
			c.Close()
		}
	})
}

// pump forwards data in one direction. It keeps reading while earlier data is delayed, so that
// latency does not reduce throughput.
func (p *pair) pump(from, to *net.TCPConn, l Link, d dice.Dice, isResponse bool) {
	queue := newWire()
	var reading sync.WaitGroup
	reading.Go(func() {
		defer queue.close()
		p.read(from, queue, l, d, isResponse)
	})
	p.write(to, queue, l)
	queue.close()
	reading.Wait()
}

// read reads chunks and applies the link's simulated network [Condition] to each: it either resets the
// connection or queues the chunk with a delay.
func (p *pair) read(from *net.TCPConn, queue *wire, l Link, d dice.Dice, isResponse bool) {
	buf := make([]byte, chunkBytes)
	for {
		n, err := from.Read(buf)
		if n > 0 {
			c, _, closed := p.mesh.condition(l)
			if closed {
				p.reset()
				return
			}
			if isResponse && p.pending.Swap(false) && c.DropAnswers > 0 && d.Chance(c.DropAnswers) {
				p.reset()
				return
			}
			if !isResponse {
				p.pending.Store(true)
			}
			if c.ResetChance > 0 && d.Chance(c.ResetChance) {
				p.reset()
				return
			}
			if !queue.put(chunk{append([]byte(nil), buf[:n]...), time.Now().Add(delay(c, d))}) {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

func delay(c Condition, d dice.Dice) time.Duration {
	wait := c.Latency
	if c.Jitter > 0 {
		wait += d.Between(0, c.Jitter)
	}
	if c.StallChance > 0 && d.Chance(c.StallChance) {
		wait += c.Stall
	}
	return wait
}

// write forwards each chunk once its delay has passed and the link is not cut. While the link is cut, the
// end of the stream is not forwarded either.
func (p *pair) write(to *net.TCPConn, queue *wire, l Link) {
	for {
		c, more := queue.take()
		if wait := time.Until(c.due); more && wait > 0 {
			t := time.NewTimer(wait)
			select {
			case <-t.C:
			case <-p.gone:
				t.Stop()
			}
		}
		if !p.mesh.passable(p.gone, l) {
			p.reset()
			return
		}
		if !more {
			_ = to.CloseWrite() // The other side may have closed already.
			return
		}
		if _, err := to.Write(c.data); err != nil {
			p.reset()
			return
		}
	}
}
