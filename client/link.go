package client

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	// largeBody is the size above which the upload of a request's body may outlast a timeout.
	largeBody = 32 << 10
	// A body that the client has written may still wait in the buffers of the system or of a proxy. It gets
	// as long to leave them as slowestLink, in bytes per second, would need, but at most maxBuffered.
	slowestLink = 4 << 10
	maxBuffered = 5 * time.Minute
)

// stallTimer ends an attempt that shows no sign of life for a timeout.
type stallTimer struct {
	*time.Timer
	timeout time.Duration
}

func (t stallTimer) restart() { t.Reset(t.timeout) }

// progressReader calls moved after each read.
type progressReader struct {
	io.Reader
	moved func()
}

func (r progressReader) Read(p []byte) (int, error) {
	defer r.moved()
	return r.Reader.Read(p)
}

// watchUpload restarts the timer while a request's body is on its way, until ctx ends. The client cannot see
// a body leave the buffers, so for the time k.buffered it accepts a response to a probe as a sign of life.
// A hung node is therefore left as soon as with a small request.
func (c *Client) watchUpload(ctx context.Context, node string, k call, req *http.Request, stall stallTimer) {
	var written atomic.Pointer[time.Time]
	req.GetBody = func() (io.ReadCloser, error) {
		return io.NopCloser(progressReader{bytes.NewReader(k.body), func() {
			written.Store(new(time.Now()))
			stall.restart()
		}}), nil
	}
	req.Body, _ = req.GetBody()
	go func() {
		for pause := k.timeout / 4; sleep(ctx, pause); {
			if at := written.Load(); at == nil || time.Since(*at) < pause/2 || time.Since(*at) > k.buffered {
				continue
			}
			if _, err := c.roundTrip(ctx, node, probeCall(k.timeout)); err == nil || err.Status != 0 && err.Status < 500 {
				stall.restart()
			}
		}
	}()
}

func probeCall(timeout time.Duration) call {
	return call{method: http.MethodHead, path: "/v1/features", timeout: timeout, read: noBody(http.StatusOK)}
}

// bufferedFor returns how long the body of the next attempt may wait in buffers.
func (p *attemptSchedule) bufferedFor(k call) time.Duration {
	limit := min(time.Duration(len(k.body))*time.Second/slowestLink, maxBuffered)
	if p.attempts == 1 && k.effect != everyTime && p.c.config.RetryFor >= 4*p.timeout {
		return min(limit, p.c.config.RetryFor/2) // Only this connection may be dead, so leave time for a retry.
	}
	return limit
}

// batchLimit is the size of a batch that the link is expected to carry in a target time.
type batchLimit struct {
	least, most int
	size        atomic.Int64
}

func newBatchLimit(least, first, most int) *batchLimit {
	l := &batchLimit{least: least, most: most}
	l.set(first)
	return l
}

func (l *batchLimit) get() int { return int(l.size.Load()) }

func (l *batchLimit) set(size int) { l.size.Store(int64(min(max(size, l.least), l.most))) }

// fit adapts the limit to a finished transfer. A quick one never lowers it, because its time is mostly latency.
func (l *batchLimit) fit(size int, took, target time.Duration) {
	fitting := int(min(float64(size)*float64(target)/float64(max(took, 1)), float64(l.most)))
	if took > target || fitting > l.get() {
		l.set(fitting)
	}
}

// itemWeight stands for the bytes that an item of a batch takes beside its payload and attributes.
const itemWeight = 128

// proxyLimit keeps batches to half the size of the smallest one that a proxy has refused.
type proxyLimit struct{ refused atomic.Int64 }

func weightOf(items, bytes int) int64 { return int64(items*itemWeight + bytes) }

func (l *proxyLimit) allows(items, bytes int) bool {
	refused := l.refused.Load()
	return refused == 0 || weightOf(items, bytes) <= refused/2
}

func (l *proxyLimit) noteRefusal(items, bytes int) {
	for weight := weightOf(items, bytes); ; {
		smallest := l.refused.Load()
		if smallest != 0 && smallest <= weight || l.refused.CompareAndSwap(smallest, weight) {
			return
		}
	}
}
