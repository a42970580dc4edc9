package httpapi

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/channel/host"
)

// anyKey stands for every key where the server takes any.
var anyKey = &key{scopes: AllScopes}

// authorize checks the call's key and scope.
func (c *call) authorize(need Scope) *problem {
	if p := c.refuseOwnCall(); p != nil {
		return p
	}
	text, ok := bearer(c.r.Header["Authorization"])
	if !ok {
		return problemUnauthorized
	}
	k, p := c.s.findKey(text)
	if p != nil {
		return p
	}
	return c.permit(k, need)
}

// permit records the call's key, and checks that it has the scopes.
func (c *call) permit(k *key, need Scope) *problem {
	c.key = k
	if k.managed != nil {
		c.s.managed.used(k.managed, c.start)
	}
	if k.blocked {
		return problemBlocked
	}
	if missing := need &^ k.scopes; missing != 0 && k.scopes&c.op.orScope == 0 {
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

// findKey returns what is known of a key. Where the file and the cluster both have it,
// it may do what both allow.
func (s *Server) findKey(text string) (*key, *problem) {
	return s.findDigest(sha256.Sum256([]byte(text)))
}

func (s *Server) findDigest(digest keyDigest) (*key, *problem) {
	if s.anyKey {
		return anyKey, nil
	}
	k := (*s.keys.now.Load())[digest]
	if k == nil {
		return s.managed.find(digest)
	}
	if kept := s.managed.all()[digest]; kept != nil {
		if k = k.within(kept); !k.good() {
			return nil, problemUnauthorized
		}
	}
	return k, nil
}

// good reports whether there is a key that may do anything.
func (k *key) good() bool { return k != nil && k.scopes != 0 && (k.spools == nil || len(k.spools) > 0) }

// within returns what is left of a key of the file by what the cluster keeps of it.
func (k *key) within(kept *key) *key {
	both := *k
	both.scopes &= kept.scopes
	both.managed = kept.managed
	if both.spools == nil {
		both.spools = kept.spools
	} else if kept.spools != nil {
		both.spools = slices.DeleteFunc(slices.Clone(k.spools), func(s string) bool { return !slices.Contains(kept.spools, s) })
	}
	return &both
}

// authorizeSpool checks that the key may use the spool of the path. What concerns
// no spool, or all, is for keys that may use all. So are the caps of a spool, which
// bound whoever has a key for it.
func (c *call) authorizeSpool() *problem {
	caps := c.op.spools && c.op.method != http.MethodGet
	if c.key.spools == nil || (slices.Contains(c.key.spools, c.spool) && !caps) {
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
