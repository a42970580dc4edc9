package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
	"github.com/spoolraft/spoolraft/httpapi/plain"
)

const (
	// maxJSONBytes is the longest JSON body. The contract's longest is a small
	// part of it.
	maxJSONBytes = 64 << 10
	// firstReadBytes is what is allocated on the word of a Content-Length alone.
	// Beyond it memory follows what has arrived.
	firstReadBytes = 64 << 10
	// bodyGrowth is large so that the abandoned buffers are small beside the last one.
	bodyGrowth = 16
)

var problemShortBody = badRequest("The request body is incomplete")

// bodyLimit is how long a body the call takes, and what people call it.
func (c *call) bodyLimit() (most int64, what string) {
	switch c.op.body {
	case bodyJSON:
		return maxJSONBytes, "body"
	case bodyBatch:
		return maxBatchBytes, "body"
	case bodySQS:
		return wire.MaxBodyBytes, "body"
	case bodyPayload:
		if c.maxBodyBytes > 0 {
			return c.maxBodyBytes, "payload"
		}
		return c.s.maxPayloadBytes, "payload"
	default:
		return 0, ""
	}
}

// readBody reads the body whole, whether its length was declared or not.
func (c *call) readBody() *problem {
	length := c.r.ContentLength
	if length == 0 {
		if declared := c.r.Header.Get(echo.HeaderContentLength); strings.Trim(declared, "0") != "" {
			return problemShortBody // over HTTP/2 a call may end with its headers
		}
		return nil
	}
	most, what := c.bodyLimit()
	if length > most {
		return problemLongBody(most, what)
	}
	expected := length
	if length < 0 {
		expected = most
	}
	if expected > plain.MaxBytes && !c.bodyHeld.take(expected) { // else the connection has room for it
		return problemNoBodyMemory
	}
	// The deadline holds for the body only: net/http takes it away at its end,
	// where it begins to watch the connection.
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(c.s.bodyTimeout))
	var buf []byte
	var err error
	if length > 0 {
		buf, err = readExactly(c.r.Body, int(length))
	} else {
		buf, err = io.ReadAll(io.LimitReader(c.r.Body, most+1))
	}
	c.bytesIn = int64(len(buf))
	if length < 0 {
		c.bodyHeld.set(c.bytesIn)
	}
	switch {
	case c.bytesIn > most:
		return problemLongBody(most, what)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return problemSlowBody
	case err != nil:
		return problemShortBody
	}
	c.bodyRead = true
	c.payload = input.AsString(buf)
	return nil
}

// problemLongBody is the answer to more than a call takes.
func problemLongBody(most int64, what string) *problem {
	if most == 0 {
		return badRequest("This request must not have a body")
	}
	return problemTooLarge(what, most)
}

// readExactly reads n bytes. Up to firstReadBytes it takes one allocation of
// the exact size; beyond, the memory grows in proportion to what has arrived.
func readExactly(r io.Reader, n int) ([]byte, error) {
	buf := make([]byte, min(n, firstReadBytes))
	have := 0
	for {
		m, err := io.ReadFull(r, buf[have:])
		have += m
		if err != nil {
			return buf[:have], err
		}
		if have == n {
			return buf, nil
		}
		grown := make([]byte, min(n, bodyGrowth*len(buf)))
		copy(grown, buf)
		buf = grown
	}
}
