package client

import (
	"context"
	"net/http"
	"time"
)

// These apply to a message whose successor found no room.
const (
	fullPause = 200 * time.Millisecond // how long it keeps its slot, so that the handlers do not race through the backlog in vain
	fullDelay = 2 * time.Second        // how long it then waits in its queue
)

// noteNoRoom remembers that a handler's ack-and-send was refused for lack of room, however the handler reports that.
func (c *Client) noteNoRoom(ctx context.Context, lease string, err *Error) {
	if l := c.settledLease(ctx, lease, OpAck); l != nil && err.Status == http.StatusInsufficientStorage {
		l.foundNoRoom.Store(true)
	}
}

// awaitRoom returns a message without counting a retry.
func (r *consumerRun) awaitRoom(l *keptLease, reason string) {
	sleep(r.receiving, fullPause)
	l.settle(Settle{Op: OpPostpone, Delay: fullDelay, Reason: reason})
}
