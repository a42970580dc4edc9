package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/conns"
)

// anyKey holds the permissions of every key on a server that accepts any key.
var anyKey = &apikey.Key{Scopes: AllScopes}

// authorize checks that the request has a valid API key with the required scopes.
func (c *request) authorize(need Scope) *problem {
	if p := c.rejectOwnChannel(); p != nil {
		return p
	}
	text, ok := bearer(c.r.Header["Authorization"])
	if !ok {
		return problemUnauthorized
	}
	return c.authorizeKey(text, need)
}

// authorizeKey is like [request.authorize], for a key that the caller has taken from the request.
func (c *request) authorizeKey(text string, need Scope) *problem {
	digest := apikey.DigestOf(text)
	c.keysSeen = c.s.keys.Sources()
	k, p := c.findKey(digest)
	if p != nil {
		return p
	}
	// Charge the request's memory to this API key only the first time that the request is authorized. A
	// delivery to a channel may be authorized twice, and its memory must stay charged to the same key.
	if c.key == nil && !c.bodyRead {
		c.chargeTo(ownerOf(digest))
	}
	return c.admit(k, digest, need)
}

// admit checks that an API key permits the request. It also counts the connection toward the number of
// connections that the key may hold, and rejects the request if the key cannot get another one.
// A request that is authorized again is not rejected for that reason, because it may have had effects.
func (c *request) admit(k *apikey.Key, digest apikey.Digest, need Scope) *problem {
	again := c.key != nil
	c.digest, c.scopes = digest, need
	if p := c.permit(k, need); p != nil {
		return p
	}
	if again {
		conns.Touch(c.r)
		return nil
	}
	return c.claim(ownerOf(digest))
}

// permit records the request's API key, and checks that it is not blocked and has the required
// scopes.
func (c *request) permit(k *apikey.Key, need Scope) *problem {
	c.key = k
	if k.Blocked {
		return problemBlocked
	}
	held := k.Scopes.WithImplied()
	if missing := need &^ held; missing != 0 && held&c.op.orScope == 0 {
		if c.op.orScope&ScopePeek != 0 {
			return problemNoPayloads
		}
		return problemScope(missing)
	}
	return nil
}

// seesHiddenSettings reports whether the API key may see the quotas of spools and the messages of schedules.
func (c *request) seesHiddenSettings() bool { return c.key.Scopes&(ScopeAdmin|ScopePeek) != 0 }

// rejectOwnChannel rejects the request if one of this cluster's own channels sent it. A channel is a
// processing pipeline that can make HTTP requests, but may not call its own cluster.
func (c *request) rejectOwnChannel() *problem {
	if mark := c.r.Header[host.MarkHeader]; len(mark) > 0 && c.s.channels != nil && c.s.channels.OwnCall(mark[0]) {
		return problemOwnChannel
	}
	return nil
}

// authorizeAgain repeats the checks for a request that has waited, because its API key may have
// been revoked or restricted in the meantime.
func (c *request) authorizeAgain() *problem {
	k, p := c.findKey(c.digest)
	if p != nil {
		return p
	}
	conns.Touch(c.r)
	return c.permitAgain(k)
}

// authorizeAfterBody repeats the checks if any API key has changed while the body arrived, or the request's own has expired.
func (c *request) authorizeAfterBody() *problem {
	if c.key == nil || c.keysSeen == c.s.keys.Sources() && !c.key.Expired() {
		return nil
	}
	return c.authorizeAgain()
}

// permitAgain checks that a later version of the request's API key has everything that the request relies on.
func (c *request) permitAgain(k *apikey.Key) *problem {
	if isNarrower := !k.Reach.Covers(c.key.Reach); isNarrower { // The request may have reached other names than those of its path.
		return problemLimitChanged
	}
	if p := c.permit(k, c.scopes); p != nil {
		return p
	}
	if c.sqs != nil {
		// Some actions need the admin scope only if they change something, which the adapter may have decided.
		if c.scopes == ScopeAdmin && c.sqs.Caller.Admin && k.Scopes&ScopeAdmin == 0 {
			return problemScope(ScopeAdmin)
		}
		c.spool = c.sqs.Spool
	}
	if unscoped := c.scopes == 0; unscoped {
		return nil
	}
	return c.authorizeSpool()
}

// findKey returns the permissions of an API key.
func (c *request) findKey(digest apikey.Digest) (*apikey.Key, *problem) {
	if c.s.anyKey {
		return anyKey, nil
	}
	k, err := c.s.keys.Find(digest)
	if err == apikey.ErrUnknown {
		c.digest = digest
		c.refused = true
	}
	return k, problemOfKeys(err)
}

// authorizeSpool checks that the API key may use the spool in the path, and its queue and topic. A request that names no
// spool requires a key that spans the cluster. Creating, changing or deleting a spool requires such a key
// too, because a key that is restricted to a spool must not be able to raise that spool's quotas.
func (c *request) authorizeSpool() *problem {
	changesSpool := c.op.spools && c.op.method != http.MethodGet
	spansCluster := c.spool == "" || changesSpool
	switch {
	case c.key.Spools != nil && (spansCluster || !slices.Contains(c.key.Spools, c.spool)):
		return problemForeignSpool
	case c.key.Reach != nil && spansCluster:
		return problemLimitedKey
	}
	return c.authorizeNames(c.queue, c.topic)
}

// bearer returns the API key in the Authorization header, which must appear exactly once.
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

// basicPassword returns the password of Basic authentication, which many webhook providers offer as their only way
// to send an API key.
func basicPassword(r *http.Request) (string, bool) {
	_, password, _ := r.BasicAuth()
	return password, password != "" && len(r.Header["Authorization"]) == 1
}
