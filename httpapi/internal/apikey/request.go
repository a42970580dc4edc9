package apikey

import (
	"fmt"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// Request is the body of a request that creates or changes a key.
type Request struct {
	Document
	given []string // the names of its fields
}

var requestFields = []string{"name", "scopes", "spools", "queues", "topics", "expiresAt"}

// ParseRequest returns errors that are complete sentences, and can be sent to the client.
func ParseRequest(body string) (r Request, err error) {
	err = input.Body(body, requestFields, func(field int, value string) error {
		name := requestFields[field]
		r.given = append(r.given, name)
		if !r.read(name, value) {
			return fieldError(name)
		}
		return nil
	})
	if err != nil {
		return r, err
	}
	if r.Name == "" {
		return r, fieldError("name")
	}
	scopes, ok := scopesOf(r.Scopes)
	if !ok {
		return r, fieldError("scopes")
	}
	if scopes&Backup != 0 {
		return r, input.Errorf("Only a key in the nodes' key file can have the scope backup. Create one with spoolraft key create --file")
	}
	if lack := scopes.lacksCompany(); lack != "" {
		return r, input.Errorf("The scope %s", lack)
	}
	r.Scopes = Names(scopes)
	return r, nil
}

func (r *Request) read(field, value string) (ok bool) {
	isNull := value == "null"
	switch field {
	case "name":
		r.Name, ok = jsonscan.Text(value)
		return ok && validLabel(r.Name)
	case "scopes":
		r.Scopes, ok = jsonStrings(value)
		return ok
	case "spools":
		r.Spools, ok = jsonStrings(value)
		return ok && validSpools(r.Spools)
	case "queues":
		r.Queues, ok = jsonStrings(value)
		return isNull || ok && validPatterns(r.Queues, fsm.ValidName)
	case "topics":
		r.Topics, ok = jsonStrings(value)
		return isNull || ok && validPatterns(r.Topics, fsm.ValidTopicName)
	}
	text, _ := jsonscan.Text(value)
	r.ExpiresAtMs, ok = parseExpiry(text)
	return isNull || ok
}

// parseExpiry returns 0 and false unless text is an RFC 3339 time after 1970.
func parseExpiry(text string) (ms int64, ok bool) {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil || at.UnixMilli() <= 0 {
		return 0, false
	}
	return at.UnixMilli(), true
}

// appliedTo returns the document that replaces was. It keeps a limit or an expiry that the request omits, so that a client
// which does not know those fields cannot widen a key.
func (r Request) appliedTo(was Document) Document {
	d := r.Document
	d.CreatedAtMs = was.CreatedAtMs
	d.LastUsedAtMs = was.LastUsedAtMs
	if !slices.Contains(r.given, "queues") {
		d.Queues = was.Queues
	}
	if !slices.Contains(r.given, "topics") {
		d.Topics = was.Topics
	}
	if !slices.Contains(r.given, "expiresAt") {
		d.ExpiresAtMs = was.ExpiresAtMs
	}
	return d
}

func fieldError(name string) error {
	patterns := fmt.Sprintf("a list of 1 to %d names, or prefixes that end in *, such as orders-*", maxPatterns)
	accepted := map[string]string{
		"name":      fmt.Sprintf("1 to %d printable ASCII characters without spaces", maxLabelBytes),
		"scopes":    "a list of at least one of " + (AllScopes | Peek | Schedule).String(),
		"spools":    fmt.Sprintf("a list of 1 to %d spool names, or omitted to allow all spools", maxSpools),
		"queues":    patterns,
		"topics":    patterns,
		"expiresAt": "a time such as 2027-06-30T00:00:00Z",
	}
	return input.Errorf("The field %s must be %s", name, accepted[name])
}

// jsonStrings parses an array of strings.
func jsonStrings(value string) (texts []string, ok bool) {
	if jsonscan.Kind(value) != '[' {
		return nil, false
	}
	for element := range jsonscan.Elements(value) {
		text, ok := jsonscan.Text(element)
		if !ok {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, true
}
