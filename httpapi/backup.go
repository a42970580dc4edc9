package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/labstack/echo/v4"
)

const (
	// backupPause is how long a client may stop reading a backup, as an uploader does while it retries a part.
	// The backup as a whole has no time limit.
	backupPause = 10 * time.Minute
	// criticalBackupPause applies instead while memory is critical, because a backup keeps messages in memory
	// even after they are acked.
	criticalBackupPause = 30 * time.Second
)

func backup(c *request) *problem {
	if p := c.holdMore(c.s.memory.Share(backupDivisor, backupBytes)); p != nil {
		return p
	}
	ctx, cancel := context.WithTimeout(c.permitted(context.Background()), brokerTimeout)
	defer cancel()
	state, err := c.s.cluster.Backup(ctx)
	if err != nil {
		return unreadable(err)
	}
	c.set(echo.HeaderContentType, typePayload)
	c.set("Spooler-Disk-Reserve", strconv.FormatUint(c.s.cluster.DiskReserve(), 10))
	c.respond(http.StatusOK)
	if c.r.Method == http.MethodHead {
		return nil
	}
	w := &backupWriter{c: c, control: http.NewResponseController(c.w)}
	if c.bytesOut, err = w.stream(state); err != nil {
		c.s.logger.Warn("a backup was not completed", "requestId", c.id, "bytes", c.bytesOut, "error", err)
		c.outcome = outcomeClientGone
		// Break the connection, so that the client cannot mistake the truncated response for a complete backup.
		_ = w.control.SetWriteDeadline(longAgo)
	}
	return nil
}

// headerBackupInterval gives the seconds between a job's backups. A node of 0.11.0 ignores it, but would refuse a query parameter.
const headerBackupInterval = "Spoolraft-Backup-Interval"

// confirmBackup records that a backup was stored safely. Only the program that takes the backup can
// know that, because its upload can fail after the node has sent the last byte.
func confirmBackup(c *request) *problem {
	if p := c.confirmKey(); p != nil {
		return p
	}
	seconds, err := strconv.ParseUint(cmp.Or(c.r.Header.Get(headerBackupInterval), "0"), 10, 32)
	if err != nil {
		return badRequest("The header %s must be a whole number of seconds", headerBackupInterval)
	}
	c.s.metrics.backupTime.SetToCurrentTime()
	c.s.cluster.ConfirmBackup(time.Duration(seconds) * time.Second)
	c.respond(http.StatusNoContent)
	return nil
}

// backupWriter writes a backup to an HTTP response. Before each write, it checks that the API key still
// permits the request, and renews the write deadline.
type backupWriter struct {
	c       *request
	control *http.ResponseController
	begun   atomic.Pointer[time.Time] // when the current write began, or nil between writes
}

// stream writes the state, and interrupts a blocked write if the node needs the backup's memory.
func (w *backupWriter) stream(state io.WriterTo) (int64, error) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	watcher.Go(func() {
		for tick := time.Tick(time.Second); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-tick:
				if begun := w.begun.Load(); begun != nil && w.needsMemoryAfter(*begun) {
					_ = w.control.SetWriteDeadline(longAgo)
				}
			}
		}
	})
	return state.WriteTo(w)
}

func (w *backupWriter) needsMemoryAfter(begun time.Time) bool {
	return time.Since(begun) >= criticalBackupPause && w.c.s.memory.Critical()
}

func (w *backupWriter) Write(b []byte) (int, error) {
	if w.c.authorizeAgain() != nil {
		return 0, errRevoked
	}
	begun := time.Now()
	w.begun.Store(&begun)
	defer w.begun.Store(nil)
	_ = w.control.SetWriteDeadline(begun.Add(backupPause)) // Ignore the error, because a test recorder does not support deadlines.
	n, err := w.c.w.Write(b)
	switch {
	case err == nil:
	case time.Since(begun) >= backupPause:
		err = fmt.Errorf("the client stopped reading for %v, so check its uploader: %w", backupPause, err)
	case w.needsMemoryAfter(begun):
		err = fmt.Errorf("the client stopped reading while this node's memory was critical: %w", err)
	}
	return n, err
}

var errRevoked = errors.New("the API key no longer permits this request")
