package channel

import (
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

// ConfigError describes an invalid field of a configuration.
type ConfigError struct {
	Path string // for example $.steps[0].http.url
	What string
}

func (e *ConfigError) Error() string { return e.Path + ": " + e.What }

// fields maps each field name of an object to the function that reads its value.
type fields map[string]func(at string, raw []byte)

// parser reads JSON field by field and tracks the current path. Unlike encoding/json, it
// rejects unknown fields, duplicate fields and names in the wrong case. It keeps the first
// error in err.
type parser struct {
	err        error
	references []secretUse // see [Config]

	malformedPath *ConfigError // see [Config]

	groupFrom map[*EnqueueStep]string // see [Config]
}

func (p *parser) fail(at, what string) {
	if p.err == nil {
		p.err = &ConfigError{Path: at, What: what}
	}
}

func (p *parser) object(at string, raw []byte, known fields, required ...string) {
	seen := p.members(at, raw, func(name, at string, raw []byte) {
		if read, ok := known[name]; ok {
			read(at, raw)
		} else {
			p.fail(at, "is not a field of this object")
		}
	})
	for _, name := range required {
		if !seen[name] {
			p.fail(at+"."+name, "is missing")
		}
	}
}

// members calls the read function for each member of a JSON object, and returns the members' names.
func (p *parser) members(at string, raw []byte, read func(name, at string, raw []byte)) map[string]bool {
	object := string(raw)
	if jsonscan.Kind(object) != '{' {
		p.fail(at, "must be a JSON object")
		return nil
	}
	r := jsonscan.Open(object)
	defer r.Close()
	if r.Next() == "" {
		p.fail(at, "is not valid JSON")
		return nil
	}
	if !r.Ended() {
		p.fail(at, "has text after its closing brace")
		return nil
	}
	seen := map[string]bool{}
	for quoted, value := range jsonscan.Members(object) {
		name := jsonscan.Repaired(quoted)
		member := at + "." + name
		if seen[name] {
			p.fail(member, "is given twice")
		}
		seen[name] = true
		read(name, member, []byte(value))
		if p.err != nil {
			break
		}
	}
	return seen
}

func (p *parser) array(at string, raw []byte) (items []json.RawMessage) {
	if err := json.Unmarshal(raw, &items); err != nil {
		p.fail(at, "must be an array")
	}
	return items
}

func (p *parser) integer(to *int, minimum, maximum int) func(at string, raw []byte) {
	return func(at string, raw []byte) {
		v, err := strconv.Atoi(string(raw))
		if err != nil || v < minimum || v > maximum {
			p.fail(at, fmt.Sprintf("must be an integer from %d to %d", minimum, maximum))
			return
		}
		*to = v
	}
}

func (p *parser) text(to *string, valid func(string) bool, what string) func(at string, raw []byte) {
	return func(at string, raw []byte) {
		var s *string
		if err := json.Unmarshal(raw, &s); err != nil || s == nil || len(*s) > maxTextBytes || !valid(*s) {
			p.fail(at, "must be "+what)
			return
		}
		*to = *s
		if reference.MatchString(*s) {
			p.references = append(p.references, secretUse{at, *s})
		}
	}
}

func (p *parser) headers(at string, raw []byte) map[string]string {
	headers := map[string]string{}
	p.members(at, raw, func(name, at string, raw []byte) {
		if !isFieldName(name) {
			p.fail(at, "is not a valid header name")
		}
		var value string
		p.text(&value, isFieldValue, "a valid header value")(at, raw)
		headers[name] = value
	})
	return headers
}
