package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
)

// anyKey stands for every key where the server takes any.
var anyKey = &apikey.Key{Scopes: AllScopes}

// authorize checks the call's key and scope.
func (c *call) authorize(need Scope) *problem {
	if p := c.refuseOwnCall(); p != nil {
		return p
	}
	text, ok := bearer(c.r.Header["Authorization"])
	if !ok {
		return problemUnauthorized
	}
	k, p := c.s.findKey(apikey.DigestOf(text))
	if p != nil {
		return p
	}
	return c.permit(k, need)
}

// permit records the call's key, and checks that it has the scopes.
func (c *call) permit(k *apikey.Key, need Scope) *problem {
	c.key = k
	c.s.keys.RecordUse(k, c.start)
	if k.Blocked {
		return problemBlocked
	}
	if missing := need &^ k.Scopes; missing != 0 && k.Scopes&c.op.orScope == 0 {
		return problemScope(missing)
	}
	return nil
}

// refuseOwnCall refuses what a channel of this cluster calls.
func (c *call) refuseOwnCall() *problem {
	if mark := c.r.Header[host.MarkHeader]; len(mark) > 0 && c.s.channels != nil && c.s.channels.OwnCall(mark[0]) {
		return problemOwnCall
	}
	return nil
}

// authorizeAgain is for a call that has waited: its key may have been revoked, or be for
// less now.
func (c *call) authorizeAgain() *problem {
	var p *problem
	if c.sqs != nil {
		p = c.authorizeSQS()
	} else {
		p = c.authorize(c.op.scope)
	}
	if p != nil {
		return p
	}
	return c.authorizeSpool()
}

// findKey returns the permissions of an API key.
func (s *Server) findKey(digest apikey.Digest) (*apikey.Key, *problem) {
	if s.anyKey {
		return anyKey, nil
	}
	k, err := s.keys.Find(digest)
	return k, problemOfKeys(err)
}

// authorizeSpool checks that the key may use the spool of the path. What concerns
// no spool, or all, is for keys that may use all. So are the caps of a spool, which
// bound whoever has a key for it.
func (c *call) authorizeSpool() *problem {
	caps := c.op.spools && c.op.method != http.MethodGet
	if c.key.Spools == nil || (slices.Contains(c.key.Spools, c.spool) && !caps) {
		return nil
	}
	return problemForeignSpool
}

// bearer returns the key of the only Authorization header.
func bearer(values []string) (string, bool) {
	const scheme = "Bearer "
	if len(values) != 1 {
		return "", false
	}
	v := values[0]
	if len(v) <= len(scheme) || !strings.EqualFold(v[:len(scheme)], scheme) {
		return "", false
	}
	text := strings.TrimLeft(v[len(scheme):], " ")
	return text, text != ""
}
