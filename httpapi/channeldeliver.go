package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/channel"
)

// keyRulesLink is the Link header of errors about an idempotency key. The IETF draft on
// Idempotency-Key asks for such a link to the documentation.
const keyRulesLink = `<https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#retry-a-delivery>; rel="describedby"; type="text/html"`

var origins = http.NewCrossOriginProtection()

// deliver passes the request to a channel, which is a pipeline of processing steps. For other operations,
// the server authenticates and validates a request before its handler runs. Here the channel decides which
// checks apply, and runs them through callbacks. The channel keeps processing the request if the client
// disconnects, because its steps may already have had effects.
func deliver(c *request) *problem {
	_, basic := basicPassword(c.r) // Only webhook providers need it, so the request is treated as a webhook.
	authenticate := func() error { return orNil(c.authorizeDelivery()) }
	if p := c.readDocumentName(); p != nil {
		if err := authenticate(); err != nil {
			return problemOfDelivery(err)
		}
		return p
	}
	d := &channel.Delivery{Header: c.r.Header, Authenticate: authenticate}
	d.CheckOrigin = func() error {
		if origins.Check(c.r) != nil {
			return problemCrossOrigin
		}
		// [request.authorize] normally rejects requests from the cluster's own channels. Check here too, because a
		// webhook delivery is authenticated by its signature and never reaches authorize.
		return orNil(c.rejectOwnChannel())
	}
	d.Admit = func() error { return orNil(c.claim(channelOwner(c.document))) }
	d.Memory = &stepMemory{c: c}
	var unread *problem // why the last call of d.Read failed
	d.Read = func(maxBytes int) error {
		if partlyRead := unread != nil && c.bytesIn > 0; partlyRead {
			return unread
		}
		c.maxBodyBytes = int64(maxBytes)
		if c.key == nil {
			c.chargeTo(c.unverified(channelOwner(c.document)))
		}
		p := c.readHeaders()
		// Ignore a webhook's query string, because webhook providers and their users add their own parameters to
		// the URL.
		if p == nil && !d.Webhook && !basic {
			p = c.readQuery()
		}
		if p == nil {
			p = c.readBody()
		}
		if p == nil {
			p = c.authorizeAfterBody()
		}
		if unread = p; p != nil {
			return p
		}
		d.Body = []byte(c.payload)
		return nil
	}
	control := http.NewResponseController(c.w)
	_ = control.SetWriteDeadline(time.Time{}) // Clear the write deadline, because the channel's own timeout applies instead.
	body, err := c.s.channels.Deliver(c.permitted(c.traced(context.Background())), c.document, d)
	_ = control.SetWriteDeadline(time.Now().Add(bodyTimeout))
	var repeat *channel.Refusal
	duplicate := errors.As(err, &repeat) && repeat.Kind == channel.KindDuplicate
	if duplicate && (basic || repeat.Status == http.StatusOK) {
		c.outcome = outcomeDuplicate
		c.respondDelivery(&channel.Response{Empty: d.Response.Empty}, repeat.Message+"\n")
		return nil
	}
	if repeat != nil && (repeat.Kind == channel.KindBadKey || repeat.Kind == channel.KindKeyReused || repeat.Status == http.StatusConflict) {
		c.set("Link", keyRulesLink)
	}
	if _, hasToken := bearer(c.r.Header["Authorization"]); !hasToken && errors.Is(err, problemUnauthorized) {
		return problemUnauthorizedDelivery
	}
	if err != nil {
		return problemOfDelivery(err)
	}
	c.respondDelivery(&d.Response, string(body))
	return nil
}

// problemUnauthorizedDelivery also offers Basic authentication, because some providers send their credentials only
// when they are asked for them.
var problemUnauthorizedDelivery = &problem{status: problemUnauthorized.status, kind: problemUnauthorized.kind,
	message: problemUnauthorized.message + " A webhook may send it as the password of Basic authentication."}

// authorizeDelivery checks the API key of a delivery that has no signature.
func (c *request) authorizeDelivery() (p *problem) {
	if password, ok := basicPassword(c.r); ok {
		p = c.authorizeKey(password, c.op.scope)
	} else {
		p = c.authorize(c.op.scope)
	}
	if p != nil {
		return p
	}
	return c.authorizeSpool()
}

// respondDelivery responds to a request that a channel has processed. It forwards the response that one of
// the channel's steps received. The arguments hold only those parts of that response that the channel is
// configured to return.
func (c *request) respondDelivery(a *channel.Response, body string) {
	if a.Empty {
		_ = c.respondBody(http.StatusOK, echo.MIMETextPlain, "")
		return
	}
	for name, values := range a.Header {
		c.w.Header()[name] = values
	}
	switch a.Status {
	case http.StatusNoContent, http.StatusResetContent:
		c.respond(a.Status)
	default:
		_ = c.respondBody(cmp.Or(a.Status, http.StatusOK), cmp.Or(a.Header.Get(echo.HeaderContentType), typePayload), body)
	}
}

// orNil converts a problem to an error, so that a nil problem becomes a nil error.
func orNil(p *problem) error {
	if p == nil {
		return nil
	}
	return p
}
