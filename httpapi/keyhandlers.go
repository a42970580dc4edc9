package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/apikey"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// scopesJSON lists the scopes of an API key. Clients that were generated from the OpenAPI document reject
// a response with an unknown value in Scopes, so later scopes have their own field.
type scopesJSON struct {
	Scopes      []string `json:"scopes"`
	ExtraScopes []string `json:"extraScopes,omitempty"`
}

func scopesOf(s Scope) scopesJSON {
	return scopesJSON{apikey.Names(s & AllScopes), apikey.Names(s & (ScopePeek | ScopeSchedule))}
}

// limitsJSON says where and for how long an API key works.
type limitsJSON struct {
	Spools    []string `json:"spools,omitempty"`
	Queues    []string `json:"queues,omitzero"`
	Topics    []string `json:"topics,omitzero"`
	ExpiresAt string   `json:"expiresAt,omitempty"`
}

// keyJSON describes a stored API key. The server never knows the key itself.
type keyJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	scopesJSON
	limitsJSON
	Expiry     string `json:"expiry,omitempty"`
	CreatedAt  string `json:"createdAt"`
	LastUsedAt string `json:"lastUsedAt,omitempty"`
}

func keyOf(id string, d apikey.Document) keyJSON {
	k := keyJSON{
		ID: id, Name: d.Name, scopesJSON: scopesOf(d.Scope()), limitsJSON: limitsJSON{d.Spools, d.Queues, d.Topics, format.OptionalTime(d.ExpiresAtMs)},
		CreatedAt: format.Time(d.CreatedAtMs), LastUsedAt: format.OptionalTime(d.LastUsedAtMs),
	}
	switch now := time.Now(); {
	case d.ExpiresSoon(now):
		k.Expiry = "soon"
	case d.ExpiresAtMs != 0 && d.ExpiresAtMs <= now.UnixMilli():
		k.Expiry = "past"
	}
	return k
}

// ownKeyJSON describes the API key that a request was sent with.
type ownKeyJSON struct {
	Name string `json:"name,omitempty"`
	scopesJSON
	limitsJSON
}

// showKey reports the permissions of the request's own API key.
func showKey(c *request) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	if p := c.confirmKey(); p != nil {
		return p
	}
	if c.key.Scopes&AllScopes == 0 { // The response must list at least one of them.
		return problemScope(ScopeRead)
	}
	limits := limitsJSON{Spools: c.key.Spools, ExpiresAt: format.OptionalTime(c.key.ExpiresAtMs)}
	if reach := c.key.Reach; reach != nil {
		limits.Queues, limits.Topics = reach.Queues, reach.Topics
	}
	c.respondJSON(http.StatusOK, ownKeyJSON{c.key.Label, scopesOf(c.key.Scopes), limits})
	return nil
}

// readKeyID validates the key id in the path.
func (c *request) readKeyID() *problem {
	for _, text := range c.ec.ParamValues() {
		if _, ok := apikey.ParseDigest(text); !ok || strings.ToLower(text) != text {
			return badRequest("The key id in the path must be the SHA-256 digest of the API key, as 64 lowercase hexadecimal digits")
		}
		c.document = text
	}
	return nil
}

func listKeys(c *request) *problem {
	result, p := c.read(apikey.ListQuery)
	if p != nil {
		return p
	}
	out := page[keyJSON]{Items: make([]keyJSON, 0, len(result.Documents))}
	for _, d := range result.Documents {
		if document, ok := apikey.Decode(d); ok {
			out.Items = append(out.Items, keyOf(d.Name, document))
		}
	}
	c.respondJSON(http.StatusOK, out)
	return nil
}

// putKey creates a key or changes its permissions. With If-Match, it only changes a key that is not revoked.
func putKey(c *request) *problem {
	wanted, err := apikey.ParseRequest(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	for {
		change, err := c.s.keys.Plan(c.commandContext(), c.document, wanted, c.start)
		if err != nil {
			return problemOfKeys(err)
		}
		if change.Creates() && c.r.Header.Get("If-Match") == "*" {
			return problemKeyNotFound
		}
		if p := c.checkKeyChange(change); p != nil {
			return p
		}
		code, p := c.changeKey(change.Command)
		switch {
		case code == fsm.CodeVersionConflict || code == fsm.CodeDocumentNotFound: // The key has changed since it was read.
			continue
		case p != nil:
			return p
		case change.Creates():
			c.respondJSON(http.StatusCreated, keyOf(c.document, change.Now))
		default:
			c.awaitSpread()
			c.respondJSON(http.StatusOK, keyOf(c.document, change.Now))
		}
		return nil
	}
}

// checkKeyChange catches mistakes in what a request adds to a key.
func (c *request) checkKeyChange(change apikey.Change) *problem {
	was, now := change.Was, change.Now
	if isNew := now.ExpiresAtMs != was.ExpiresAtMs && now.ExpiresAtMs != 0; isNew && now.ExpiresAtMs <= c.start.UnixMilli() {
		return badRequest("The field expiresAt is in the past")
	}
	for _, spool := range now.Spools {
		if !slices.Contains(was.Spools, spool) && c.s.broker.SpoolState(spool) == fsm.CodeSpoolNotFound {
			return &problem{status: 404, kind: "spool_not_found",
				message: "The spool " + spool + " does not exist, so the API key was not stored. Check its name, or create the spool first."}
		}
	}
	if now.Name == was.Name {
		return nil
	}
	taken, err := c.s.keys.NameIsTaken(c.commandContext(), now.Name, c.document)
	if err == nil && taken {
		return &problem{status: 409, kind: "key_name_taken",
			message: "Another API key is named " + now.Name + ", so this one was not stored. Choose another name, so that the audit log can tell them apart."}
	}
	return problemOfKeys(err)
}

func deleteKey(c *request) *problem {
	command, err := c.s.keys.RevokeCommand(c.commandContext(), c.document)
	if err != nil {
		return problemOfKeys(err)
	}
	switch code, p := c.changeKey(command); {
	case code == fsm.CodeDocumentNotFound:
		return problemKeyNotFound
	case p != nil:
		return p
	}
	c.awaitSpread()
	c.respond(http.StatusNoContent)
	return nil
}

// changeKey proposes a command that stores a key. Revoked keys stay stored and count toward the cluster's
// limit of keys, so changeKey evicts revoked keys while the cluster is at that limit.
func (c *request) changeKey(command *fsm.Command) (fsm.Code, *problem) {
	result, p := c.do(command)
	for result.Code == fsm.CodeDocumentLimit {
		if found, err := c.s.keys.Evict(c.commandContext()); err != nil {
			return result.Code, problemOfKeys(err)
		} else if !found {
			return result.Code, problemKeyLimit(result.Max)
		}
		result, p = c.do(command)
	}
	return result.Code, p
}

type sqsCredentialJSON struct {
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
}

// showSQSCredential returns the AWS credentials of the request's own API key.
func showSQSCredential(c *request) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	if p := c.confirmKey(); p != nil {
		return p
	}
	id, secret, ok := c.s.keys.IssueCredential(c.digest)
	if !ok && !c.s.anyKey { // !ok means that the server has no master key to derive AWS credentials from. With Config.AnyKey that is harmless, because the server accepts any id and secret.
		return problemNoSQSKeys
	}
	c.respondJSON(http.StatusOK, sqsCredentialJSON{id, secret})
	return nil
}
