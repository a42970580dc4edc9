package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// auditTrail is what a request notes only for the audit log.
type auditTrail struct {
	refused   bool     // whether it has presented credentials that do not work
	outside   string   // the last queue or topic beyond the limit of its key that it has reached, even with only one item
	disclosed []string // the schedules whose payloads it has shown, or the messages whose results it has shown
	change    *change
}

// audited reports whether the request belongs in the audit log.
func (c *request) audited() bool {
	if c.key == nil {
		return c.refused
	}
	return c.refused || c.isForbidden() || c.readsContents() || c.administers()
}

func (c *request) isForbidden() bool {
	isSQSRefusal := c.problem != nil && c.problem.sqs != nil && c.status == http.StatusForbidden
	isBeyondKey := c.outside != "" || c.result() == problemForeignSpool.label()
	return isBeyondKey || isSQSRefusal || c.problem == problemBlocked
}

// readsContents reports whether the request asks for payloads or results, other than by a receive or a sender's own wait.
func (c *request) readsContents() bool { return c.op.discloses || len(c.disclosed) > 0 }

// administers reports whether the request is an administrative change, the start or stop of a job, or a change to a
// message by its handle or its id.
func (c *request) administers() bool {
	switch op := c.op; {
	case c.sqs != nil && c.sqs.Action != nil && strings.HasPrefix(c.sqs.Action.Native, "job_"):
		return true
	case c.sqs != nil && c.problem == nil && c.sqs.FoundExisting():
		return false
	case op.previews, op.method == http.MethodGet:
		return false
	case op.command != 0:
		return op.headers&takesHandle != 0 && c.r.Header[headerHandle] != nil
	default:
		return op.scope&(ScopeAdmin|ScopeSchedule) != 0 || op.path == jobPath || op.name == "cancel"
	}
}

// These limit the audit lines for rejected requests in one logWindow, because a client may repeat such a request at any
// rate. Strangers have limits of their own, so that they cannot hide a line about a known key.
const (
	maxRejectedAudits = 60 // for each combination of a known key, an operation and an outcome; for all strangers together
	maxStrangerAudits = 5  // for each address without a known key
)

// auditsLeft counts the request toward its limit. It returns how many more such lines may follow, which is negative if
// this one must be omitted.
func (s *Server) auditsLeft(c *request, key *apikey.Key) int {
	hasOnlyOverreached := c.outside != "" && len(c.disclosed) == 0
	isRejected := c.status/100 == 4 || c.status == http.StatusServiceUnavailable || hasOnlyOverreached
	switch {
	case key == nil && s.rejectedAudits.seen("strangers") >= maxRejectedAudits:
		return -1
	case key == nil:
		left := maxStrangerAudits - s.rejectedAudits.count(s.addressOf(c))
		if left < 0 {
			return left
		}
		return min(left, maxRejectedAudits-s.rejectedAudits.count("strangers"))
	case c.refused:
		return maxRejectedAudits - s.rejectedAudits.count(fmt.Sprint(c.digest))
	case isRejected:
		return maxRejectedAudits - s.rejectedAudits.count(fmt.Sprint(c.digest, c.op.name, c.result()))
	}
	return maxRejectedAudits
}

func (s *Server) addressOf(c *request) string {
	if client := s.proxies.clientOf(c.r); client.IsValid() {
		return client.String()
	}
	host, _, _ := net.SplitHostPort(c.r.RemoteAddr)
	return host
}

// logAudit records who requested an audited operation, from where, and with what outcome. It omits
// malformed requests.
func (s *Server) logAudit(c *request) {
	isMalformed := c.result() == "bad_request" || c.status == http.StatusBadRequest && c.sqs == nil
	if !c.audited() || isMalformed {
		return
	}
	key := c.key
	if c.refused {
		key = s.keys.Known(c.digest)
	}
	left := s.auditsLeft(c, key)
	if left < 0 {
		return
	}
	line := auditLine{
		slog.String("requestId", c.id),
		slog.String("operation", c.op.name),
		slog.Int("status", c.status),
		slog.String("outcome", c.result()),
		slog.String("remote", c.r.RemoteAddr),
	}
	if client := s.proxies.clientOf(c.r); client.IsValid() {
		line.text("client", client.String())
	}
	line.addKey(key, c.refused)
	line.addSubject(c)
	line.addChange(c)
	line.flag("repeatsOmitted", left == 0)
	s.logger.LogAttrs(context.Background(), slog.LevelInfo, "audit", line...)
}

// auditLine omits the fields that do not apply.
type auditLine []slog.Attr

func (l *auditLine) text(name, value string) {
	if value != "" {
		*l = append(*l, slog.String(name, value))
	}
}

func (l *auditLine) flag(name string, isSet bool) {
	if isSet {
		*l = append(*l, slog.Bool(name, true))
	}
}

func (l *auditLine) settings(name string, f fieldSet) {
	if f != nil {
		text, _ := json.Marshal(f) // They were decoded from JSON.
		*l = append(*l, slog.Any(name, json.RawMessage(text)))
	}
}

// addKey says nothing about an unknown key, because even its digest could reveal a mistyped secret.
func (l *auditLine) addKey(k *apikey.Key, refused bool) {
	switch {
	case k == nil:
		l.text("refusedKey", "unknown")
		return
	case refused && k.Expired():
		l.text("refusedKey", "expired")
	case refused:
		l.text("refusedKey", "revoked")
	}
	l.text("key", k.Label)
	l.text("keyId", k.ID())
	if k.Label == "" && k.Line > 0 {
		*l = append(*l, slog.Int("keyLine", k.Line))
	}
}

func (l *auditLine) addSubject(c *request) {
	queue := c.queue
	if queue == "" && c.messageID.Queue != 0 {
		queue = c.s.broker.QueueName(c.spool, c.messageID.Queue)
	}
	l.text("spool", c.spool)
	l.text("queue", queue)
	l.text("topic", c.topic)
	l.text("outsideLimit", c.outside)
	l.text("member", cmp.Or(c.node, c.query.to))
	l.text("document", c.document)
	if c.messageID.Message != 0 {
		l.text("messageId", format.ID(c.messageID))
	}
	if len(c.disclosed) > 0 {
		*l = append(*l, slog.Any("shown", c.disclosed))
	}
}

func (l *auditLine) addChange(c *request) {
	if j := c.job; j != nil {
		l.text("action", actionNames[j.Action])
		l.text("state", cmp.Or(stateNames[j.State], "all"))
		l.text("to", j.To)
		l.text("tenant", j.Tenant)
		l.text("asOf", formatPoint(j.AsOf))
		l.flag("byReason", j.ByReason.Text != "") // The text may name a person, like a payload.
		l.flag("toOrigin", j.ToOrigin)
	}
	if c.op.name == "key_put" {
		l.addGrant(c.payload)
	}
	if mayBeApplied := c.problem == nil || c.status == http.StatusInternalServerError; mayBeApplied && c.change != nil {
		l.settings("before", c.change.before)
		l.settings("after", c.change.after)
	}
}

// addGrant adds the permissions that the body of a key_put asks for, even if the request was rejected. The spools are "*"
// if the key may use all of them.
func (l *auditLine) addGrant(body string) {
	if key, err := apikey.ParseRequest(body); err == nil {
		l.text("scopes", strings.Join(key.Scopes, ","))
		l.text("spools", cmp.Or(strings.Join(key.Spools, ","), "*"))
	}
}
