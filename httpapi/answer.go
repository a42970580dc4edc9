package httpapi

import (
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/plain"
)

const (
	headerRequestID    = "X-Request-Id"
	headerRetryAfterMs = "Retry-After-Ms"
	typeJSON           = "application/json"
	typePayload        = "application/octet-stream"
)

// set sets a header of the answer. The name must be in canonical form.
func (c *call) set(name, value string) {
	if c.valueCount == len(c.values) {
		c.w.Header()[name] = []string{value}
		return
	}
	i := c.valueCount
	c.values[i] = value
	c.valueCount++
	c.w.Header()[name] = c.values[i : i+1 : i+1]
}

// setTime sets a header, unless the time is 0: it does not apply then.
func (c *call) setTime(name string, ms int64) {
	if ms != 0 {
		c.set(name, format.Time(ms))
	}
}

func (c *call) setMessageID(id fsm.MessageID) {
	c.messageID = id
	c.set(headerMessageID, format.ID(id))
}

// answer ends the call with a status and no body.
func (c *call) answer(status int) {
	c.wrote, c.status = true, status
	c.w.WriteHeader(status)
}

// answerBody ends the call with a body. The error says that the client can't
// have got it all.
func (c *call) answerBody(status int, contentType, body string) error {
	c.set(echo.HeaderContentType, contentType)
	c.set(echo.HeaderContentLength, strconv.Itoa(len(body)))
	if !c.op.public { // a page of metrics is one for all who ask
		c.answerHeld.set(max(c.answerHeld.bytes, int64(len(body))))
	}
	c.wrote, c.status = true, status
	c.w.WriteHeader(status)
	n, err := io.WriteString(c.w, body)
	c.bytesOut = int64(n)
	return err
}

// answerJSON ends the call with v as its body.
func (c *call) answerJSON(status int, v any) {
	_ = c.answerBody(status, typeJSON, encodeJSON(v))
}

// encodeJSON encodes one of this package's own types, which cannot fail.
func encodeJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(append(b, '\n'))
}

// errorJSON is an error as it is answered.
type errorJSON struct {
	Kind    string `json:"kind,omitempty"`
	Message string `json:"message"`
	Details any    `json:"details,omitempty"`
}

// unreadBodyTimeout is how long an answer over HTTP/1 waits for the rest of a refused
// body: long enough for bytes under way, so that the connection can be kept.
const unreadBodyTimeout = 250 * time.Millisecond

// refuse ends the call with a problem.
func (c *call) refuse(p *problem) {
	c.problem = p
	if c.r.ProtoMajor == 1 && (p == problemSlowBody || p == problemShortBody) {
		c.set(echo.HeaderConnection, "close") // over HTTP/2 it would end the other calls
	}
	if c.r.ContentLength != 0 && !c.bodyRead {
		c.dropBody()
	}
	if c.sqs != nil {
		c.refuseSQS(p)
		return
	}
	if p.status == http.StatusUnauthorized {
		c.set("Www-Authenticate", "Bearer")
	}
	if p.retryAfterSeconds > 0 {
		c.set(echo.HeaderRetryAfter, strconv.FormatInt(p.retryAfterSeconds, 10))
	}
	if p.retryAfterMs > 0 {
		c.set(headerRetryAfterMs, strconv.FormatInt(p.retryAfterMs, 10))
	}
	c.answerJSON(p.status, errorJSON{Kind: p.kind, Message: p.message, Details: p.details})
}

// dropBody sees to what a client still sends of a refused body.
func (c *call) dropBody() {
	control := http.NewResponseController(c.w)
	switch {
	case c.r.ProtoMajor == 1:
		// net/http reads the rest of a body, before the answer or after it. A
		// client that sends nothing more must hold up neither.
		_ = control.SetReadDeadline(time.Now().Add(unreadBodyTimeout))
	case c.r.Header["Expect"] == nil: // else the client asks before it sends
		// Some clients take a call that ends before they have sent all for broken,
		// whatever its answer.
		plain.Drop(control.SetReadDeadline, c.r.Body.Read)
	}
}
