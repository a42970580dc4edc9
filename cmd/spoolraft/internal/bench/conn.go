package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// spoolURL returns the URL of a spool at a node, whose address may end with /v1.
func spoolURL(address, spool string) (string, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("the address of a node is %q, but it must look like http://127.0.0.1:8080", address)
	}
	return strings.TrimSuffix(strings.TrimRight(address, "/"), "/v1") + "/v1/spools/" + url.PathEscape(spool), nil
}

// dialFunc opens a connection to a host and port.
type dialFunc func(ctx context.Context, address string) (net.Conn, error)

// conn is a client's connection, which carries one request at a time over HTTP/1.1.
type conn struct {
	ctx       context.Context // canceling it aborts the current request
	config    *Config
	transport *http.Transport
	body      bytes.Buffer
}

type request struct {
	url    string
	header http.Header
	body   []byte
}

// response is an HTTP response. Its body is valid until the next request.
type response struct {
	status int
	lease  string
	body   []byte
}

// These are the errors for a request that got no response.
var (
	errNotConnected = errors.New("not connected")
	errLost         = errors.New("connection lost")
	errTimeout      = errors.New("timeout")
)

const dialTimeout = 5 * time.Second

func newConn(ctx context.Context, config *Config) *conn {
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		nc, err := config.dial(ctx, address)
		if err != nil {
			return nil, errNotConnected
		}
		return nc, nil
	}
	transport := &http.Transport{
		DialContext: dial, MaxConnsPerHost: 1, DisableCompression: true,
		TLSClientConfig: &tls.Config{RootCAs: config.Roots}, TLSHandshakeTimeout: config.Timeout,
	}
	return &conn{ctx: ctx, config: config, transport: transport}
}

func (c *conn) close() { c.transport.CloseIdleConnections() }

// call posts a request and reads its response. The "wait" argument is the duration of a long poll, which
// is added to the timeout.
func (c *conn) call(r request, wait time.Duration) (response, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.config.Timeout+wait)
	defer cancel()
	res, err := c.post(ctx, r)
	switch {
	case err == nil, errors.Is(err, errNotConnected):
		return res, err
	case ctx.Err() == context.DeadlineExceeded:
		return res, errTimeout
	}
	return res, errLost
}

func (c *conn) post(ctx context.Context, r request) (response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url, bytes.NewReader(r.body))
	if err != nil {
		return response{}, err
	}
	req.Header = r.header
	res, err := c.transport.RoundTrip(req)
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	c.body.Reset()
	_, err = c.body.ReadFrom(res.Body)
	return response{res.StatusCode, res.Header.Get("Spooler-Lease"), c.body.Bytes()}, err
}
