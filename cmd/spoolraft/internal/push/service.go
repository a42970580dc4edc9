package push

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/internal/deadconn"
)

const (
	maxReasonBytes   = 256                // the longest failure reason that the server stores
	maxResponseBytes = 1 << 20            // how much of a response is read so that its connection can be reused
	longestDelay     = 7 * 24 * time.Hour // the longest delay that the server accepts
	// idleTimeout is shorter than that of common servers. A request on a connection that the service is just
	// closing would cost its message a retry.
	idleTimeout = time.Second
)

// Config describes a service and the queue whose messages it gets.
type Config struct {
	URL          string
	Headers      []string      // lines like "Name: value"
	Keys         [][]byte      // from [ParseSecrets]; without any, requests are not signed
	Timeout      time.Duration // limits one request, unless it is zero
	Concurrency  int
	Spool, Queue string
}

// Service posts messages to one address. It is safe for concurrent use.
type Service struct {
	config   Config
	header   http.Header
	client   *http.Client
	policy   policy
	slowdown slowdown
}

// New checks the configuration. It makes no request.
func New(config Config) (*Service, error) {
	template, err := newTemplate(config.URL, config.Headers)
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConns, transport.MaxIdleConnsPerHost, transport.IdleConnTimeout = 0, config.Concurrency, idleTimeout
	return &Service{config: config, header: template.Header, policy: policy{ages: ages{started: time.Now()}}, client: &http.Client{
		Transport:     deadconn.ForServices(transport),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// Post delivers a message and returns its settlement. Unless that is an ack, the error says what went wrong.
// While the service turns all requests away, Post returns late, unless running has ended.
func (s *Service) Post(ctx, running context.Context, d *client.Delivery) (client.Settle, error) {
	got, err := s.exchange(ctx, d)
	settle := client.Settle{Lease: d.Lease, Op: client.OpRelease, Result: got.result}
	if got.status <= noResponse && ctx.Err() != nil { // The worker gave up, which says nothing about the service.
		return settle, err
	}
	settle.Op, settle.Delay = s.conclude(running, d, got.status, got.retryAfter)
	if err != nil {
		settle.Reason = err.Error()
	}
	return settle, err
}

// conclude returns what a result means for its message, once the slot may take another. The slot rests under the
// message's lease, so that the queue charges the time to the tenant that was turned away.
func (s *Service) conclude(running context.Context, d *client.Delivery, status int, retryAfter time.Duration) (client.Op, time.Duration) {
	defer s.slowdown.rest(running, status)
	return s.policy.decide(d, status, retryAfter)
}

// reply is what became of a request.
type reply struct {
	status     int
	retryAfter time.Duration
	result     *[]byte // the body of a success, if the queue keeps results
}

// exchange makes one request. The error is nil only if the status is a success.
func (s *Service) exchange(ctx context.Context, d *client.Delivery) (reply, error) {
	if s.config.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.config.Timeout)
		defer cancel()
	}
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	response, err := s.client.Do(s.request(ctx, d))
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err // Omit the address, whose path or query may contain a token.
		}
		switch {
		case !connected.Load():
			return reply{status: unreachable}, fmt.Errorf("the service could not be reached: %w", err)
		case errors.Is(ctx.Err(), context.DeadlineExceeded):
			return reply{status: noResponse}, fmt.Errorf("the request timed out after %v", s.config.Timeout)
		}
		return reply{status: noResponse}, fmt.Errorf("the request ended without a response: %w", err)
	}
	defer response.Body.Close()
	if isResult := response.StatusCode/100 == 2 && d.MaxResultBytes > 0; isResult {
		return readResult(response, d.MaxResultBytes)
	}
	// The status decides, even if the body breaks off.
	start, _ := io.ReadAll(io.LimitReader(response.Body, maxReasonBytes))
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes)
	return reply{status: response.StatusCode, retryAfter: parseRetryAfter(response.Header)}, statusError(response.StatusCode, string(start))
}

// readResult reads one byte beyond the limit, so that the consumer notices a result that is too large.
func readResult(response *http.Response, limit int) (reply, error) {
	result, err := io.ReadAll(io.LimitReader(response.Body, int64(limit)+1))
	if err != nil {
		return reply{status: noResponse}, fmt.Errorf("the response broke off, so its result is incomplete: %w", err)
	}
	return reply{status: response.StatusCode, result: &result}, nil
}

func statusError(status int, body string) error {
	switch status / 100 {
	case 2:
		return nil
	case 3:
		body = "redirects are not followed, so set --url to the final address"
	}
	if body = strings.Join(strings.Fields(strings.ToValidUTF8(body, "\uFFFD")), " "); body != "" {
		body = ": " + body
	}
	return fmt.Errorf("the service responded with %d%s", status, body)
}

// parseRetryAfter returns zero if the header is missing, malformed or in the past. It compares a date with the
// service's own clock if the response states that.
func parseRetryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if n, err := strconv.ParseUint(text, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(n)*time.Second, longestDelay)
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), longestDelay)
}
