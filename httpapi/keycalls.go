package httpapi

import (
	"net/http"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/internal/jsonscan"
)

// keyJSON is a key as the API tells of it. The key itself is known to nobody but
// its holder.
type keyJSON struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	Scopes     []string `json:"scopes"`
	Spools     []string `json:"spools,omitempty"`
	CreatedAt  string   `json:"createdAt"`
	LastUsedAt string   `json:"lastUsedAt,omitempty"`
}

func (d *keyDocument) json(id string) keyJSON {
	k := keyJSON{ID: id, Name: d.Name, Scopes: d.Scopes, Spools: d.Spools, CreatedAt: format.Time(d.CreatedAtMs)}
	if d.LastUsedAtMs != 0 {
		k.LastUsedAt = format.Time(d.LastUsedAtMs)
	}
	return k
}

// ownKeyJSON is what the holder of a key learns about it.
type ownKeyJSON struct {
	Name   string   `json:"name,omitempty"`
	Scopes []string `json:"scopes"`
	Spools []string `json:"spools,omitempty"`
}

// showKey reports the permissions of the request's own API key.
func showKey(c *call) *problem {
	if p := c.checkUnscoped(); p != nil {
		return p
	}
	c.answerJSON(http.StatusOK, ownKeyJSON{c.key.label, strings.Split(c.key.scopes.String(), ","), c.key.spools})
	return nil
}

// readKeyID checks the digest of a key in the path.
func (c *call) readKeyID() *problem {
	for _, text := range c.ec.ParamValues() {
		if _, ok := parseKeyDigest(text); !ok || strings.ToLower(text) != text {
			return badRequest("The key id in the path must be the SHA-256 digest of the API key, as 64 lowercase hexadecimal digits")
		}
		c.document = text
	}
	return nil
}

func listKeys(c *call) *problem {
	answer, p := c.read(everyKey)
	if p != nil {
		return p
	}
	out := page[keyJSON]{Items: make([]keyJSON, 0, len(answer.Documents))}
	for _, d := range answer.Documents {
		if _, k := keyOfDocument(d); k.good() {
			out.Items = append(out.Items, k.managed.document.json(d.Name))
		}
	}
	c.answerJSON(http.StatusOK, out)
	return nil
}

// putKey makes a key known, or changes what it may do. Made again it does no more
// than once, since the caller chose the key.
func putKey(c *call) *problem {
	next, p := parseKeyTerms(c.payload)
	if p != nil {
		return p
	}
	was, p := c.s.managed.read(c.document)
	if p != nil {
		return p
	}
	status := http.StatusCreated
	next.CreatedAtMs = c.start.UnixMilli()
	if _, k := keyOfDocument(was); k.good() {
		status = http.StatusOK
		next.CreatedAtMs, next.LastUsedAtMs = k.managed.document.CreatedAtMs, k.managed.document.LastUsedAtMs
	}
	if p := c.changeKey(&fsm.Command{Op: fsm.OpPutDocument, Payload: encodeJSON(next)}); p != nil {
		return p
	}
	c.answerJSON(status, next.json(c.document))
	return nil
}

func deleteKey(c *call) *problem {
	was, p := c.s.managed.read(c.document)
	if p != nil {
		return p
	}
	_, k := keyOfDocument(was)
	if k == nil || k.managed.revoked {
		return problemKeyNotFound
	}
	if p := c.changeKey(revocation(k.managed)); p != nil {
		return p
	}
	c.answer(http.StatusNoContent)
	return nil
}

// changeKey proposes a command about the key of the path.
func (c *call) changeKey(command *fsm.Command) *problem {
	command.Kind, command.Name = fsm.APIKeyDocument, c.document
	result, p := c.do(command)
	for result.Code == fsm.CodeDocumentLimit {
		if room, p := c.s.forgetRevoked(); p != nil {
			return p
		} else if !room {
			break
		}
		result, p = c.do(command)
	}
	switch result.Code {
	case fsm.CodeDocumentNotFound:
		return problemKeyNotFound
	case fsm.CodeDocumentLimit:
		return problemKeyLimit(result.Max)
	}
	return p
}

var keyTerms = []string{"name", "scopes", "spools"}

// parseKeyTerms reads what a key may do.
func parseKeyTerms(body string) (d keyDocument, p *problem) {
	err := input.Body(body, keyTerms, func(member int, value string) error {
		ok := true
		switch keyTerms[member] {
		case "name":
			d.Name, ok = jsonscan.Text(value)
			ok = ok && checkLabel(d.Name) == nil
		case "scopes":
			d.Scopes, ok = jsonTexts(value)
		case "spools":
			d.Spools, ok = jsonTexts(value)
			ok = ok && len(d.Spools) > 0 && len(d.Spools) <= maxKeySpools && all(d.Spools, fsm.ValidName)
		}
		if !ok {
			return keyTermError(keyTerms[member])
		}
		return nil
	})
	if err != nil {
		return d, problemOfInput(err)
	}
	if d.Name == "" {
		return d, problemOfInput(keyTermError("name"))
	}
	scopes, ok := scopesOf(d.Scopes)
	if !ok {
		return d, problemOfInput(keyTermError("scopes"))
	}
	d.Scopes = strings.Split(scopes.String(), ",")
	return d, nil
}

// jsonTexts reads an array of strings.
func jsonTexts(value string) (texts []string, ok bool) {
	s := jsonscan.New(value)
	if !s.Open('[') {
		return nil, false
	}
	for s.More() {
		text, ok := jsonscan.Text(s.Value())
		if !ok {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, true
}
