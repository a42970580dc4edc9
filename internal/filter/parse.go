package filter

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// The limits of a filter bound the work that it adds to each publish.
const (
	maxSize       = 16 << 10
	maxConditions = 200
	maxLevels     = 8
)

// Parse checks a filter and prepares it for matching. Empty text is the same as {}. The error is
// written for the author of the filter.
func Parse(policy string, on Scope) (*Filter, error) {
	if len(policy) > maxSize {
		return nil, fmt.Errorf("the filter has %d bytes, but at most %d are allowed", len(policy), maxSize)
	}
	members, err := decodePolicy(policy)
	if err != nil {
		return nil, err
	}
	p := parser{on: on}
	root, err := p.object(members, 1)
	if err != nil {
		return nil, err
	}
	return &Filter{on: on, root: root}, nil
}

// Equal reports whether two filters are the same JSON value. Spacing and the order of names do
// not count.
func Equal(a, b string) bool {
	first, errFirst := decodePolicy(a)
	second, errSecond := decodePolicy(b)
	return a == b || errFirst == nil && errSecond == nil && sameValue(first, second)
}

func sameValue(a, b any) bool {
	switch a := a.(type) {
	case json.Number:
		b, ok := b.(json.Number)
		return ok && decimalOf(string(a)).compare(decimalOf(string(b))) == 0
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, sameValue)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, sameValue)
	}
	return a == b
}

func decodePolicy(policy string) (map[string]any, error) {
	policy = cmp.Or(policy, "{}")
	if !utf8.ValidString(policy) {
		return nil, errors.New("the filter is not valid UTF-8")
	}
	var value any
	var syntax *json.SyntaxError
	switch err := json.Unmarshal([]byte(policy), &value); {
	case errors.As(err, &syntax):
		return nil, fmt.Errorf("the filter is not valid JSON: %w (at byte %d)", err, syntax.Offset)
	case err != nil:
		return nil, errors.New("the filter has a number that is too large")
	}
	exact := json.NewDecoder(strings.NewReader(policy))
	exact.UseNumber()
	_ = exact.Decode(&value) // The text has just been decoded with rounded numbers.
	members, ok := value.(map[string]any)
	if !ok {
		return nil, errors.New(`the filter must be a JSON object, such as {"type": ["paid"]}`)
	}
	return members, rejectRepeatedNames(json.NewDecoder(strings.NewReader(policy)))
}

// rejectRepeatedNames reads one valid JSON value, and returns an error if an object in it repeats a name.
// This check is needed because json.Unmarshal silently keeps only the last of two equal names.
func rejectRepeatedNames(d *json.Decoder) error {
	opening, err := d.Token()
	if _, ok := opening.(json.Delim); !ok {
		return err
	}
	seen := make(map[json.Token]bool)
	for d.More() {
		if opening == json.Delim('{') {
			name, err := d.Token()
			if err != nil {
				return err
			}
			if seen[name] {
				return fmt.Errorf("the filter has the name %.80q twice in one object; put its conditions in one list", name)
			}
			seen[name] = true
		}
		if err := rejectRepeatedNames(d); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

type parser struct {
	on         Scope
	conditions int // the number of conditions parsed so far
}

func (p *parser) object(members map[string]any, level int) (object, error) {
	var o object
	for _, name := range slices.Sorted(maps.Keys(members)) {
		m, err := p.member(name, members[name], level)
		if err != nil {
			return nil, err
		}
		o = append(o, m)
	}
	return o, nil
}

func (p *parser) member(name string, value any, level int) (m member, err error) {
	m.name = name
	switch value := value.(type) {
	case map[string]any:
		switch {
		case !isFilter(value):
			return m, notInList(name, value)
		case p.on != OnPayload:
			return m, fmt.Errorf("%.80q has a nested object, which only a filter on the payload may have", name)
		case len(value) == 0:
			return m, fmt.Errorf("%.80q has an empty object; give it a list of conditions", name)
		case level == maxLevels:
			return m, fmt.Errorf("the filter is nested more than %d levels deep at %.80q", maxLevels, name)
		}
		m.nested, err = p.object(value, level+1)
	case []any:
		// "$or" introduces alternatives only if its list contains a filter. Otherwise it is an ordinary name, as
		// in Amazon SNS.
		if name == "$or" && slices.ContainsFunc(value, isFilter) {
			m.alternatives, err = p.alternatives(value, level)
		} else {
			err = p.list(&m, value)
		}
	default:
		err = notInList(name, value)
	}
	return m, err
}

func notInList(name string, condition any) error {
	return fmt.Errorf("the conditions of %.80q must be in a list, such as [%s]", name, show(condition))
}

// isFilter reports whether a JSON value should be read as a nested filter, which maps names to conditions.
// That is the case if the value is not itself a valid condition.
func isFilter(value any) bool {
	_, err := parseCondition(value)
	return err != nil
}

func (p *parser) alternatives(values []any, level int) ([]object, error) {
	var alternatives []object
	for _, value := range values {
		members, _ := value.(map[string]any)
		if len(values) < 2 || len(members) == 0 {
			return nil, errors.New(`"$or" needs a list of two or more filters that are not empty, such as [{"a": [1]}, {"b": [2]}]`)
		}
		o, err := p.object(members, level)
		if err != nil {
			return nil, err
		}
		alternatives = append(alternatives, o)
	}
	return alternatives, nil
}

// list sets the conditions of m.
func (p *parser) list(m *member, values []any) error {
	if len(values) == 0 {
		return fmt.Errorf("%.80q has an empty list, which no message could match", m.name)
	}
	if p.conditions += len(values); p.conditions > maxConditions {
		return fmt.Errorf("the filter has more than %d conditions", maxConditions)
	}
	m.written = values
	for _, value := range values {
		c, err := parseCondition(value)
		switch {
		case err != nil:
			return fmt.Errorf("the condition %s of %.80q is invalid: %w", show(value), m.name, err)
		case c == nil:
			m.ifAbsent = true
		default:
			m.conditions = append(m.conditions, c)
		}
	}
	return nil
}

// show returns the beginning of a value's JSON text, for an error message.
func show(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // This cannot fail, because the value was decoded from JSON.
	return fmt.Sprintf("%.80s", strings.TrimSpace(text.String()))
}
