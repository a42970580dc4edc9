package channel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"uuid"

	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"

	"github.com/spoolraft/spoolraft/fsm"
)

const (
	contentType     = "Content-Type"
	contentEncoding = "Content-Encoding"
)

// bodyOmitted is a response header. It is set if a delivery succeeded, but the last http step that ran
// could not read the body of its server's response.
const bodyOmitted = "Spoolraft-Body-Omitted"

var (
	// busyStatuses are the statuses with which a server asks for the request to be sent again later.
	busyStatuses = []int{http.StatusTooManyRequests, http.StatusServiceUnavailable}
	// noResponseStatuses are the statuses that report a timeout or a broken connection, usually at a gateway.
	noResponseStatuses = []int{http.StatusRequestTimeout, http.StatusBadGateway, http.StatusGatewayTimeout}
)

// Response holds the status and headers of the response to a successful delivery.
type Response struct {
	Status int         // an http step's response status (2xx or one of final_statuses); 0 if the step does not pass it on
	Header http.Header // nil for none
	Empty  bool        // the response to a success or a duplicate has no body; see [Config.EmptyResponse]
}

// process runs the channel's workflow steps for one delivery, within the channel's concurrency limit. The
// error is a [*Refusal].
func (ch *Channel) process(ctx context.Context, l *load, depth int) error {
	if !ch.slots.take() {
		return overloaded()
	}
	defer ch.slots.give()
	for i := 0; i < len(ch.config.Steps) && !l.final; i++ {
		err := ch.run(ctx, i, l, depth)
		if err == nil && !l.final && i+1 < len(ch.config.Steps) {
			err = l.unread // an unreadable response body is a failure here, because the next step needs the body
		}
		if err == nil {
			continue
		}
		at := &StepError{Step: i, Err: err}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return timedOut(at)
		}
		return failed(at)
	}
	return nil
}

// run carries out the workflow step with the given index. The step may replace l.body, the body of the
// event that is being processed. The depth is the number of nested channel calls that led to this step.
func (ch *Channel) run(ctx context.Context, step int, l *load, depth int) error {
	switch s := &ch.config.Steps[step]; {
	case s.Enqueue != nil:
		m, err := ch.message(s.Enqueue, l)
		if err != nil {
			return err
		}
		ctx, span := ch.startSend(ctx, s.Enqueue)
		err = ch.env.Append(ctx, m)
		endSpan(span, err)
		if err == nil {
			l.effects++
		}
		return err
	case s.HTTP != nil:
		if confirm := ch.env.Confirm; confirm != nil {
			if err := confirm(ctx); err != nil {
				return temporaryError{err}
			}
		}
		l.effects++
		return ch.request(ctx, s.HTTP, l)
	default:
		if key := ch.keyForCall(step, l); key != l.key {
			defer l.replaceKey(key)()
		}
		return ch.call(ctx, s.Call, l, depth+1)
	}
}

// request runs an http step. It sends the body to a server, and replaces the body with the server's
// response. The status alone decides whether the step succeeded: after a 2xx the work is done, even if the
// rest of the response is lost.
func (ch *Channel) request(ctx context.Context, s *HTTPStep, l *load) (err error) {
	target, err := expand(s.URL, inURL)
	if err != nil {
		return temporaryError{err}
	}
	r, err := http.NewRequestWithContext(ctx, strings.ToUpper(s.Method), target, bytes.NewReader(l.body))
	if err != nil {
		return withURL(err, s.URL)
	}
	r.URL.RawQuery = strings.ReplaceAll(r.URL.RawQuery, " ", "%20")
	ctx, span := ch.startRequest(ctx, r)
	defer func() { endSpan(span, err) }()
	if err = setHeaders(ctx, r, s, l); err != nil {
		return temporaryError{err}
	}
	l.delivery.beginCall(s)
	response, connected, err := ch.send(r, l.delivery)
	switch {
	case err != nil && connected:
		return l.noResponse(withURL(err, s.URL))
	case err != nil:
		return temporaryError{withURL(err, s.URL)}
	}
	defer response.Body.Close()
	status := response.StatusCode
	if span != nil {
		span.SetAttributes(semconv.HTTPResponseStatusCode(status))
	}
	// A status that the step lists in final_statuses normally completes the delivery. A 4xx status for a Kafka
	// record is the exception, because no client would see the error. That delivery fails instead, so that the
	// record becomes a dead letter.
	l.final = s.Response.isFinal(status) && !(l.fromRecord && status >= 400)
	switch {
	case slices.Contains(busyStatuses, status):
		return temporaryf("the server responded with status %d", status)
	case slices.Contains(noResponseStatuses, status):
		return l.noResponse(fmt.Errorf("the server responded with status %d", status))
	case !l.final && (status < 200 || status > 299):
		return fmt.Errorf("the server responded with status %d", status)
	}
	var body []byte
	body, l.unread = l.readBody(ctx, response)
	l.replaceBody(body, response.Header)
	*l.response = s.Response.of(response)
	if l.unread != nil {
		l.response.Header.Del(contentType)
		l.response.Header.Del(contentEncoding)
		l.response.set(bodyOmitted, "true")
	}
	return nil
}

// send makes a request, and reports whether its last attempt had a connection to a server.
func (ch *Channel) send(r *http.Request, d *Delivery) (response *http.Response, connected bool, err error) {
	var has atomic.Bool
	response, err = ch.env.HTTP.Do(r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GetConn: func(string) { has.Store(false) },
		GotConn: func(info httptrace.GotConnInfo) {
			has.Store(true)
			d.useConnection(info.Conn)
		},
	})))
	return response, has.Load(), err
}

// noResponse classifies the failure of a request that a server may have received. By default the error is
// temporary, so a Kafka record is retried without using up an attempt. That suits an outage, but a record
// that itself hangs or crashes the server would be retried forever. The channel cannot tell the two cases
// apart, so the operator can set fail_on_no_response to make the error count as a failed attempt.
func (l *load) noResponse(err error) error {
	if l.failOnNoResponse {
		return err
	}
	return temporaryError{err}
}

// setHeaders sets the headers of a step's request. If a header is set more than once below, the later
// value wins.
func setHeaders(ctx context.Context, r *http.Request, s *HTTPStep, l *load) error {
	l.forwardTo(r)
	w3c.Inject(ctx, propagation.HeaderCarrier(r.Header))
	if l.contentType != "" && isFieldValue(l.contentType) { // a Kafka record's content type can contain bytes that are invalid in a header
		r.Header.Set(contentType, l.contentType)
	}
	if s.KeyHeader != "" && l.key != "" {
		r.Header.Set(s.KeyHeader, l.keyValue())
	}
	for name, value := range s.Headers {
		value, err := expand(value, asIs)
		if err != nil {
			return err
		}
		if strings.EqualFold(name, "Host") { // net/http ignores Host in the header map
			r.Host = value
		}
		r.Header.Set(name, value)
	}
	return nil
}

// readBody returns the whole body of a response, or an error and no body.
func (l *load) readBody(ctx context.Context, r *http.Response) ([]byte, error) {
	body, err := l.delivery.readAll(ctx, io.LimitReader(r.Body, MaxBodyBytes+1))
	switch {
	case err == errNoMemory:
		return nil, temporaryf("the server responded with status %d, but the node has no memory for the body of its response", r.StatusCode)
	case err != nil: // err is omitted because it can contain the server's address, which the channel's clients must not see
		return nil, l.noResponse(fmt.Errorf("the server responded with status %d, but the body of its response was cut off", r.StatusCode))
	case len(body) > MaxBodyBytes:
		return nil, fmt.Errorf("the server responded with status %d, but the body of its response is larger than %d bytes", r.StatusCode, MaxBodyBytes)
	}
	return body, nil
}

// withURL replaces the URL in an error with the second argument, which is the URL as it was configured.
// This keeps secrets out of the error, because the configured URL has only references to them.
func withURL(err error, text string) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		e.URL = text
	}
	return err
}

// keyForCall returns the idempotency key that a channel_call step passes to the called channel's steps.
//
// A server would treat two requests with the same key as duplicates, so the delivery's original key is not
// shared. If this channel's own http steps send the key, they keep it. Otherwise the first channel_call
// step gets it. Every other channel_call step gets a key that is derived from the original key and the
// step's position.
func (ch *Channel) keyForCall(step int, l *load) string {
	steps, key := ch.config.Steps, l.key
	taken := slices.ContainsFunc(steps[:step], func(s Step) bool { return s.Call != nil }) ||
		slices.ContainsFunc(steps, func(s Step) bool { return s.HTTP != nil && (s.HTTP.KeyHeader != "" || l.keyHeader != "") })
	if key == "" || !taken {
		return key
	}
	id := fsm.FingerprintOf(fmt.Sprintf("%s %d %s", ch.name, step, key))
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80 // format the key as a version 8 UUID, because some servers accept only UUIDs
	return uuid.UUID(id).String()
}

// call runs another channel. The call is not deduplicated, but the called channel's other
// limits apply. If this node's copy of that channel is missing or outdated, the call starts again with the
// current one.
func (ch *Channel) call(ctx context.Context, s *CallStep, l *load, depth int) error {
	if depth > maxCallDepth {
		return fmt.Errorf("channel calls are nested more than %d levels deep", maxCallDepth)
	}
	to, _ := ch.env.Channel(s.Channel)
	for {
		var err error
		if to == nil {
			err = temporaryf("channel %s is not loaded", s.Channel)
		} else {
			p := to.newPass(l, nil)
			if err = to.runCalled(p.in(ctx), l, depth); !p.outdated {
				return err
			}
		}
		if ch.env.Refresh != nil {
			ch.env.Refresh(ctx)
		}
		tried := to
		if to, _ = ch.env.Channel(s.Channel); to == tried {
			return err
		}
	}
}

func (ch *Channel) runCalled(ctx context.Context, l *load, depth int) error {
	ctx, cancel := context.WithTimeout(ctx, ch.config.Timeout)
	defer cancel()
	if err := errors.Join(ch.limitRate(), ch.checkBody(l.body)); err != nil {
		return err
	}
	return ch.process(ctx, l, depth)
}
