package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
)

const (
	headerRequestID    = "X-Request-Id"
	headerRetryAfterMs = "Retry-After-Ms"
	typeJSON           = "application/json"
	typePayload        = "application/octet-stream"
)

// set sets a response header. The name must be in canonical form.
func (c *request) set(name, value string) {
	if c.valueCount == len(c.values) {
		c.w.Header()[name] = []string{value}
		return
	}
	i := c.valueCount
	c.values[i] = value
	c.valueCount++
	c.w.Header()[name] = c.values[i : i+1 : i+1]
}

// warn adds a sentence to the response's warning, unless it is already there. The header has one value, because
// clients read only the first.
func (c *request) warn(text string) {
	earlier := c.w.Header().Get(headerWarning)
	if !strings.Contains(earlier, text) {
		c.set(headerWarning, strings.TrimSpace(earlier+" "+text))
	}
}

// setTime sets a response header to a time. It omits the header if the time is 0.
func (c *request) setTime(name string, ms int64) {
	if ms != 0 {
		c.set(name, format.Time(ms))
	}
}

func (c *request) setMessageID(id fsm.MessageID) {
	c.messageID = id
	c.set(headerMessageID, format.ID(id))
}

// respond writes a response without a body.
func (c *request) respond(status int) {
	c.wrote, c.status = true, status
	c.w.WriteHeader(status)
}

// respondBody writes a response with a body, which may be in several pieces. An error means that the client cannot have
// received all of it.
func (c *request) respondBody(status int, contentType string, body ...string) error {
	length := 0
	for _, piece := range body {
		length += len(piece)
	}
	c.set(echo.HeaderContentType, contentType)
	c.set(echo.HeaderContentLength, strconv.Itoa(length))
	c.holdWhileWriting(length)
	c.wrote, c.status = true, status
	c.w.WriteHeader(status)
	c.bytesOut = 0
	for _, piece := range body {
		if c.bytesOut > 0 {
			c.extendWriteDeadline()
		}
		if err := c.write(piece); err != nil {
			return err
		}
	}
	return nil
}

// write writes a response's body, or a part of it.
func (c *request) write(body string) error {
	c.hold.EndWork()
	for ; ; c.extendWriteDeadline() {
		n, err := c.w.Write(input.AsBytes(body[:min(len(body), responsePieceBytes)])) // Use Write, because WriteString would need a system call for every 4 KiB.
		c.bytesOut += int64(n)
		if body = body[n:]; body == "" || err != nil {
			return err
		}
	}
}

// responsePieceBytes is how much of a response a client must accept to get more time for the rest.
const responsePieceBytes = 256 << 10

// extendWriteDeadline gives more time to a transfer that has made progress, and reports whether it did. It
// gives none during a shutdown, or to a public operation.
func (c *request) extendWriteDeadline() bool {
	if c.op.public || c.s.draining.Err() != nil {
		return false
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return true
}

// respondJSON writes a response with v as its body.
func (c *request) respondJSON(status int, v any) {
	body := encodeJSON(v)
	c.keepOnly(len(body))
	_ = c.respondBody(status, typeJSON, body)
}

// encodeJSON encodes one of this package's own types, which cannot fail.
func encodeJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return input.AsString(append(b, '\n'))
}

// errorJSON is the body of an error response.
type errorJSON struct {
	Kind    string `json:"kind,omitempty"`
	Message string `json:"message"`
	Details any    `json:"details,omitempty"`
}

// unreadBodyTimeout is how long an HTTP/1 response waits for the rest of a rejected body. It is
// long enough for bytes in transit to arrive, so that the connection can be reused.
const unreadBodyTimeout = 250 * time.Millisecond

// reject writes the error response for a problem.
func (c *request) reject(p *problem) {
	c.problem = p
	// After a slow or truncated body, only an HTTP/1 connection is closed. An HTTP/2 connection stays open,
	// because it carries other requests.
	if p == problemNoConnection || c.r.ProtoMajor == 1 && (p == problemSlowBody || p == problemShortBody) {
		c.set(echo.HeaderConnection, "close")
	}
	if c.r.ContentLength != 0 && !c.bodyRead {
		c.dropBody()
	}
	if c.sqs != nil {
		c.rejectSQS(p)
		return
	}
	if p.status == http.StatusUnauthorized {
		c.set("Www-Authenticate", "Bearer")
	}
	if p == problemUnauthorizedDelivery {
		c.w.Header().Add("Www-Authenticate", `Basic realm="spoolraft"`)
	}
	if p.retryAfterSeconds > 0 {
		c.set(echo.HeaderRetryAfter, strconv.FormatInt(p.retryAfterSeconds, 10))
	}
	if p.retryAfterMs > 0 {
		c.set(headerRetryAfterMs, strconv.FormatInt(p.retryAfterMs, 10))
	}
	c.respondJSON(p.status, errorJSON{Kind: p.kind, Message: p.message, Details: p.details})
}

// dropBody discards the unread part of a rejected body.
func (c *request) dropBody() {
	conns.EndBody(c.r)
	control := http.NewResponseController(c.w)
	switch {
	case c.r.ProtoMajor == 1:
		// net/http itself reads the rest of the body, before or after it writes the response. The deadline keeps a
		// stalled client from blocking that read.
		_ = control.SetReadDeadline(time.Now().Add(unreadBodyTimeout))
	case c.r.Header["Expect"] == nil: // A client that sent an Expect header has not sent the body, so there is nothing to discard.
		// Some HTTP/2 clients report an error if the response ends before they have sent the
		// whole body.
		conns.Drop(control.SetReadDeadline, c.r.Body.Read)
	}
}
