package httpapi

import (
	"net/http"
	"strings"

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

// keyJSON describes a stored API key. The server never knows the key itself.
type keyJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	scopesJSON
	Spools     []string `json:"spools,omitempty"`
	CreatedAt  string   `json:"createdAt"`
	LastUsedAt string   `json:"lastUsedAt,omitempty"`
}

func keyOf(id string, d apikey.Document) keyJSON {
	k := keyJSON{ID: id, Name: d.Name, scopesJSON: scopesOf(d.Scope()), Spools: d.Spools, CreatedAt: format.Time(d.CreatedAtMs)}
	if d.LastUsedAtMs != 0 {
		k.LastUsedAt = format.Time(d.LastUsedAtMs)
	}
	return k
}

// ownKeyJSON describes the API key that a request was sent with.
type ownKeyJSON struct {
	Name string `json:"name,omitempty"`
	scopesJSON
	Spools []string `json:"spools,omitempty"`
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
	c.respondJSON(http.StatusOK, ownKeyJSON{c.key.Label, scopesOf(c.key.Scopes), c.key.Spools})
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

// putKey creates a key or changes its permissions.
func putKey(c *request) *problem {
	document, err := apikey.ParseRequest(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	if c.r.Header.Get("If-Match") == "*" {
		return c.updateKey(document)
	}
	command, created, err := c.s.keys.PutCommand(c.commandContext(), c.document, &document, c.start)
	if err != nil {
		return problemOfKeys(err)
	}
	if p := c.changeKey(command); p != nil {
		return p
	}
	status := http.StatusOK
	if created {
		status = http.StatusCreated
	} else {
		c.awaitSpread()
	}
	c.respondJSON(status, keyOf(c.document, document))
	return nil
}

// updateKey changes the permissions of a key only if it exists and is not revoked.
func (c *request) updateKey(document apikey.Document) *problem {
	for {
		command, err := c.s.keys.UpdateCommand(c.commandContext(), c.document, &document)
		if err != nil {
			return problemOfKeys(err)
		}
		result, p := c.do(command)
		if result.Code == fsm.CodeVersionConflict || result.Code == fsm.CodeDocumentNotFound {
			continue // The key has changed since it was read.
		}
		if p != nil {
			return p
		}
		c.awaitSpread()
		c.respondJSON(http.StatusOK, keyOf(c.document, document))
		return nil
	}
}

func deleteKey(c *request) *problem {
	command, err := c.s.keys.RevokeCommand(c.commandContext(), c.document)
	if err != nil {
		return problemOfKeys(err)
	}
	if p := c.changeKey(command); p != nil {
		return p
	}
	c.awaitSpread()
	c.respond(http.StatusNoContent)
	return nil
}

// changeKey proposes a command that stores a key. Revoked keys stay stored and count toward the cluster's
// limit of keys, so changeKey evicts revoked keys while the cluster is at that limit.
func (c *request) changeKey(command *fsm.Command) *problem {
	result, p := c.do(command)
	for result.Code == fsm.CodeDocumentLimit {
		if found, err := c.s.keys.Evict(c.commandContext()); err != nil {
			return problemOfKeys(err)
		} else if !found {
			return problemKeyLimit(result.Max)
		}
		result, p = c.do(command)
	}
	if result.Code == fsm.CodeDocumentNotFound {
		return problemKeyNotFound
	}
	return p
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
