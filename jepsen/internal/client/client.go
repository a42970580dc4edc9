package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// spool is the spool that the harness works in.
const spool = "default"

// maxResponseBytes limits how much of a response body is read.
const maxResponseBytes = 8 << 20

// Target is one node's API.
type Target struct {
	Node string
	URL  string // the base URL, without /v1
	SQS  string // the URL of the SQS listener, if it is enabled
}

// Client sends requests to nodes and records them in a history. It is safe for concurrent use.
type Client struct {
	HTTP    *http.Client
	Key     string
	Rec     *history.Recorder
	Timeout time.Duration // the timeout of one request, in addition to any long-poll wait

	caller string // see [history.Op.Caller]
}

// New returns a client with its own connection pool.
func New(rec *history.Recorder, key string, timeout time.Duration) *Client {
	dialer := &net.Dialer{Timeout: timeout}
	return &Client{
		HTTP: &http.Client{
			Transport: &http.Transport{
				DialContext:         dialer.DialContext,
				MaxIdleConnsPerHost: 256,
				IdleConnTimeout:     10 * time.Second,
				DisableCompression:  true,
			},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		Key: key, Rec: rec, Timeout: timeout,
	}
}

// Close drops idle connections.
func (c *Client) Close() { c.HTTP.CloseIdleConnections() }

// Classify returns the outcome that a response with the given HTTP status guarantees.
func Classify(status int) history.Outcome {
	switch {
	case status >= 200 && status <= 299:
		return history.OK
	case status >= 400 && status <= 499, status == http.StatusServiceUnavailable, status == http.StatusInsufficientStorage:
		return history.Refused
	default:
		return history.Unknown
	}
}

// classifyError returns the outcome of a request that got no complete response. Only a failure
// to connect proves that the request was not sent.
func classifyError(err error) history.Outcome {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return history.Refused
	}
	return history.Unknown
}

// request describes one HTTP request.
type request struct {
	method       string
	path         string // relative to /v1/spools/SPOOL, or to /v1 if outsideSpool is set
	outsideSpool bool
	query        url.Values
	header       map[string]string
	body         []byte
}

// response holds the header and body of an HTTP response.
type response struct {
	header http.Header
	body   []byte
}

// call sends one request, sets the outcome of the operation o and records o. It passes a successful
// response to the function parse. If parse fails, the outcome is unknown.
func (c *Client) call(ctx context.Context, at Target, o *history.Op, r request, parse func(response) error) {
	o.Node, o.Caller = at.Node, c.caller
	c.Rec.Begin(o)
	defer c.Rec.End(o)
	c.do(ctx, at, o, r, parse)
}

// do is like [Client.call], but does not record the operation.
func (c *Client) do(ctx context.Context, at Target, o *history.Op, r request, parse func(response) error) {
	u := at.URL + "/v1/spools/" + spool + r.path
	if r.outsideSpool {
		u = at.URL + "/v1" + r.path
	}
	if len(r.query) > 0 {
		u += "?" + r.query.Encode()
	}
	header := map[string]string{"Authorization": "Bearer " + c.Key}
	maps.Copy(header, r.header)
	r.header = header
	c.exchange(ctx, u, o, r, readError, parse)
}

// exchange sends a request to the URL u, which may belong to the native API or the SQS API. It then sets
// the outcome of o from the response.
func (c *Client) exchange(ctx context.Context, u string, o *history.Op, r request, readError func(*history.Op, []byte, http.Header), parse func(response) error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout+time.Duration(o.WaitSeconds)*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, u, bytes.NewReader(r.body))
	if err != nil {
		panic(fmt.Sprintf("the harness built a bad request: %v", err))
	}
	for k, v := range r.header {
		req.Header.Set(k, v)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		o.Outcome, o.Error = classifyError(err), errorText(err)
		return
	}
	defer resp.Body.Close()
	o.Status = resp.StatusCode
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		o.Outcome, o.Error = history.Unknown, "the response was cut off: "+errorText(err)
		return
	}
	o.Outcome = Classify(resp.StatusCode)
	if o.Outcome != history.OK {
		readError(o, body, resp.Header)
		return
	}
	if parse == nil {
		return
	}
	if err := parse(response{header: resp.Header, body: body}); err != nil {
		o.Outcome, o.Error = history.Unknown, "the response could not be read: "+err.Error()
	}
}

// errorText returns the error's text without the method and URL that url.Error prepends.
func errorText(err error) string {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return err.Error()
}

// readError copies the error kind, the message and any message id from an error response into
// the operation.
func readError(o *history.Op, body []byte, h http.Header) {
	var e struct {
		Kind    string         `json:"kind"`
		Message string         `json:"message"`
		Details map[string]any `json:"details"`
	}
	if json.Unmarshal(body, &e) == nil {
		o.ErrorKind, o.Error = e.Kind, e.Message
		if id, ok := e.Details["id"].(string); ok {
			o.MessageID = id
		}
	}
	if o.Error == "" {
		o.Error = http.StatusText(o.Status)
	}
	if s := h.Get("Retry-After"); s != "" {
		o.Error += " (Retry-After: " + s + ")"
	}
}

// integer parses an integer header. It returns 0 if the header is absent.
func integer(h http.Header, name string) (int, error) {
	s := h.Get(name)
	if s == "" {
		return 0, nil
	}
	return strconv.Atoi(s)
}

// instant parses a timestamp header. It returns the zero time if the header is absent.
func instant(h http.Header, name string) (time.Time, error) {
	s := h.Get(name)
	if s == "" {
		return time.Time{}, nil
	}
	return time.Parse(time.RFC3339Nano, s)
}

// required returns the value of a header, or an error if the header is absent.
func required(h http.Header, name string) (string, error) {
	s := h.Get(name)
	if s == "" {
		return "", fmt.Errorf("the header %s is missing", name)
	}
	return s, nil
}
