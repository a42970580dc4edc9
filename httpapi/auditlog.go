package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// audited reports whether the request belongs in the audit log. That is true of an administrative change,
// a backup, and the start or stop of a job. It is also true of a change to a message by its handle, a
// token that identifies a message without leasing it.
func (c *request) audited() bool {
	switch op := c.op; {
	case c.sqs != nil && c.sqs.Action != nil && strings.HasPrefix(c.sqs.Action.Native, "job_"):
		return true
	case c.sqs != nil && c.problem == nil && c.sqs.FoundExisting():
		return false
	case op.previews:
		return false
	case op.method == http.MethodGet:
		return op.path == clusterPath+"/backup"
	case op.command != 0:
		return op.headers&takesHandle != 0 && c.r.Header[headerHandle] != nil
	default:
		return op.scope&ScopeAdmin != 0 || op.path == jobPath || op.name == "cancel"
	}
}

// maxRejectedAudits limits the audit lines for rejected requests in one logWindow. It applies separately
// to each combination of API key, operation and outcome. The limit exists because a client may retry a
// rejected request in a loop, and such requests change nothing.
const maxRejectedAudits = 60

// logAudit records who requested an audited operation, from where, and with what outcome. It omits
// malformed requests. It also omits requests without a known API key, because anyone could send those in
// bulk.
func (s *Server) logAudit(c *request) {
	if !c.audited() || c.key == nil || c.result() == "bad_request" || c.status == http.StatusBadRequest && c.sqs == nil {
		return
	}
	rejected := 0
	if c.status/100 == 4 || c.status == http.StatusServiceUnavailable {
		rejected = s.rejectedAudits.count(fmt.Sprint(c.responseMemory.Owner, " ", c.op.name, " ", c.result()))
	}
	if rejected > maxRejectedAudits {
		return
	}
	attrs := []slog.Attr{
		slog.String("requestId", c.id),
		slog.String("operation", c.op.name),
		slog.Int("status", c.status),
		slog.String("outcome", c.result()),
		slog.String("remote", c.r.RemoteAddr),
	}
	about := func(what, name string) {
		if name != "" {
			attrs = append(attrs, slog.String(what, name))
		}
	}
	if client := s.proxies.clientOf(c.r); client.IsValid() {
		about("client", client.String())
	}
	about("key", c.key.Label)
	about("keyId", c.key.ID())
	about("spool", c.spool)
	about("queue", c.queue)
	about("topic", c.topic)
	about("member", c.node)
	about("document", c.document)
	if c.messageID.Message != 0 {
		about("messageId", format.ID(c.messageID))
	}
	if j := c.job; j != nil {
		about("action", actionNames[j.Action])
		about("state", cmp.Or(stateNames[j.State], "all"))
		about("to", j.To)
		about("tenant", j.Tenant)
		about("asOf", formatPoint(j.AsOf))
		if j.ByReason.Text != "" { // The text may name a person, like a payload.
			attrs = append(attrs, slog.Bool("byReason", true))
		}
		if j.ToOrigin {
			attrs = append(attrs, slog.Bool("toOrigin", true))
		}
	}
	if c.op.name == "key_put" {
		attrs = append(attrs, grantedBy(c.payload)...)
	}
	if rejected == maxRejectedAudits {
		attrs = append(attrs, slog.Bool("repeatsOmitted", true))
	}
	s.logger.LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}

// grantedBy returns the permissions that the body of a key_put gives to a key. The spools are "*" if the key
// may use all of them. It returns nothing if the request was rejected before its body was read.
func grantedBy(body string) []slog.Attr {
	key, err := apikey.ParseRequest(body)
	if err != nil {
		return nil
	}
	return []slog.Attr{
		slog.String("scopes", strings.Join(key.Scopes, ",")),
		slog.String("spools", cmp.Or(strings.Join(key.Spools, ","), "*")),
	}
}
