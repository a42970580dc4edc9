package filter

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
)

// condition tests a single value from a message. The value is never an array or an object.
type condition func(value) bool

func matchAny(conditions []condition, v value) bool {
	for _, c := range conditions {
		if c(v) {
			return true
		}
	}
	return false
}

// parseCondition converts the JSON form of a condition to a function. It returns nil for {"exists":
// false}, because that condition tests for the absence of a value.
func parseCondition(written any) (condition, error) {
	switch written := written.(type) {
	case []any:
		return nil, errors.New("a list of conditions cannot contain a list")
	case map[string]any:
		name, operand, err := operatorOf(written)
		if err != nil {
			return nil, err
		}
		return parseOperator(name, operand)
	case string:
		return equalTo(written), nil
	case json.Number:
		return exactly(decimalOf(string(written))).contains, nil
	}
	literal := show(written)
	return func(v value) bool { return v.is(aLiteral) && v.text == literal }, nil
}

func operatorOf(members map[string]any) (name string, operand any, err error) {
	for name, operand := range members {
		if len(members) == 1 {
			return name, operand, nil
		}
	}
	return "", nil, errors.New("a condition must have exactly one operator")
}

func parseOperator(name string, operand any) (condition, error) {
	switch name {
	case "exists":
		exists, ok := operand.(bool)
		if !ok {
			return nil, errors.New("exists needs true or false, without quotation marks")
		}
		if !exists {
			return nil, nil
		}
		return func(v value) bool {
			return !(v.is(aLiteral) && v.text == "null" || v.is(aString) && v.text == "")
		}, nil
	case "numeric":
		numbers, err := parseNumeric(operand)
		return numbers.contains, err
	case "anything-but":
		return parseAnythingBut(operand)
	}
	parse, ok := stringOperators[name]
	if !ok {
		return nil, errors.New("the operators are anything-but, cidr, equals-ignore-case, exists, numeric, prefix, suffix and wildcard")
	}
	text, ok := operand.(string)
	if !ok {
		return nil, errors.New(name + " needs a string")
	}
	return parse(text)
}

var stringOperators = map[string]func(operand string) (condition, error){
	"prefix":             comparing(strings.HasPrefix),
	"suffix":             comparing(strings.HasSuffix),
	"equals-ignore-case": comparing(strings.EqualFold),
	"wildcard":           parseWildcard,
	"cidr":               parseCIDR,
}

func onString(test func(string) bool) condition {
	return func(v value) bool { return v.is(aString) && test(v.text) }
}

func equalTo(operand string) condition {
	return onString(func(text string) bool { return text == operand })
}

func comparing(compare func(text, operand string) bool) func(string) (condition, error) {
	return func(operand string) (condition, error) {
		return onString(func(text string) bool { return compare(text, operand) }), nil
	}
}

func parseCIDR(operand string) (condition, error) {
	network, err := netip.ParsePrefix(operand)
	if err != nil {
		return nil, errors.New("cidr needs a network, such as 10.0.0.0/24")
	}
	return onString(func(text string) bool {
		address, err := netip.ParseAddr(text)
		return err == nil && network.Contains(address)
	}), nil
}

// parseWildcard parses a pattern in which * stands for any text. A backslash makes the following *
// or backslash an ordinary character.
func parseWildcard(pattern string) (condition, error) {
	var parts []string // the literal texts between the asterisks
	var part []byte
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '*':
			parts, part = append(parts, string(part)), nil
			continue
		case '\\':
			if i++; i == len(pattern) || pattern[i] != '*' && pattern[i] != '\\' {
				return nil, errors.New("in a wildcard, a backslash must come before * or another backslash")
			}
		}
		part = append(part, pattern[i])
	}
	last := string(part)
	if len(parts) == 0 {
		return equalTo(last), nil
	}
	// Take the earliest match of each part. That leaves the most text for the later parts, so no
	// backtracking is needed.
	return onString(func(text string) bool {
		text, ok := strings.CutPrefix(text, parts[0])
		for i := 1; ok && i < len(parts); i++ {
			_, text, ok = strings.Cut(text, parts[i])
		}
		return ok && strings.HasSuffix(text, last)
	}), nil
}

func parseNumeric(operand any) (numbers interval, _ error) {
	errForm := errors.New(`numeric needs one of =, <, <=, > and >= with a number, such as [">", 0], ` +
		`or a lower and then an upper bound, such as [">", 0, "<=", 5]`)
	terms, _ := operand.([]any)
	if len(terms) != 2 && len(terms) != 4 {
		return numbers, errForm
	}
	for i := 0; i < len(terms); i += 2 {
		text, ok := terms[i+1].(json.Number)
		number, first, last := decimalOf(string(text)), i == 0, i == len(terms)-2
		switch comparison, _ := terms[i].(string); {
		case !ok:
			return numbers, errForm
		case comparison == "=" && first && last:
			numbers = exactly(number)
		case (comparison == ">" || comparison == ">=") && first:
			numbers.low = bound{number, true, comparison == ">="}
		case (comparison == "<" || comparison == "<=") && last:
			numbers.high = bound{number, true, comparison == "<="}
		default:
			return numbers, errForm
		}
	}
	// Longer bounds get only a warning. A release that rounded them may have stored the filter, and a stored
	// filter that does not parse stops its topic.
	if numbers.empty() && numbers.low.fitsFloat() && numbers.high.fitsFloat() {
		return numbers, errors.New("no number lies between its bounds")
	}
	return numbers, nil
}

// parseAnythingBut parses the operand of "anything-but". The operand is a value, a list of values, or a
// string operator whose own operand is a value or a list.
func parseAnythingBut(operand any) (condition, error) {
	errForm := errors.New(`anything-but needs a string, a number, a list of them, or a string operator such as {"prefix": "a"}`)
	parse := parseCondition
	if members, ok := operand.(map[string]any); ok {
		name, inner, err := operatorOf(members)
		if err != nil || stringOperators[name] == nil {
			return nil, errForm
		}
		operand, parse = inner, func(value any) (condition, error) { return parseOperator(name, value) }
	}
	values, ok := operand.([]any)
	if !ok {
		values = []any{operand}
	}
	var excluded []condition
	for _, value := range values {
		if _, ok := value.(map[string]any); ok {
			return nil, errForm
		}
		c, err := parse(value)
		if err != nil {
			return nil, err
		}
		excluded = append(excluded, c)
	}
	if len(excluded) == 0 {
		return nil, errForm
	}
	return func(v value) bool { return !matchAny(excluded, v) }, nil
}
