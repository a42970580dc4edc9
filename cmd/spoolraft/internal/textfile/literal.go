package textfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxLiteralBytes bounds the result of [Text.LiteralJSON]. YAML aliases can expand a short
// value without limit.
const maxLiteralBytes = 64 << 10

// LiteralJSON converts a YAML value to JSON exactly as it was written. It is meant for values that are
// compared with other data, such as filters. Names and dates keep their text, and numbers keep their
// digits. A number that is not valid JSON, such as 007 or 0x1F, is an error, because the user may have
// meant a string.
func (t Text) LiteralJSON(value *yaml.Node) ([]byte, error) { return t.appendLiteral(nil, value) }

func (t Text) appendLiteral(b []byte, node *yaml.Node) (_ []byte, err error) {
	mistake := func(format string, args ...any) ([]byte, error) {
		return nil, &Error{File: t.File, Line: node.Line, Cause: fmt.Sprintf(format, args...)}
	}
	switch {
	case len(b) > maxLiteralBytes:
		return mistake("the value is larger than %d bytes", maxLiteralBytes)
	case node.Kind == yaml.AliasNode:
		return t.appendLiteral(b, node.Alias)
	case node.Kind == yaml.SequenceNode:
		b = append(b, '[')
		for i, item := range node.Content {
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = t.appendLiteral(b, item); err != nil {
				return nil, err
			}
		}
		return append(b, ']'), nil
	case node.Kind == yaml.MappingNode:
		b = append(b, '{')
		for i := 0; i < len(node.Content); i += 2 {
			name := node.Content[i]
			if name.Kind != yaml.ScalarNode || name.Tag == "!!merge" {
				return mistake("a name must be plain text here, and not an alias, a merge key or a list")
			}
			if i > 0 {
				b = append(b, ',')
			}
			if b, err = t.appendLiteral(append(appendString(b, name.Value), ':'), node.Content[i+1]); err != nil {
				return nil, err
			}
		}
		return append(b, '}'), nil
	case node.Tag == "!!null":
		return append(b, "null"...), nil
	case node.Tag == "!!str", node.Tag == "!!timestamp":
		if node.Style == 0 && strings.ContainsAny(node.Value, typographicQuotes) {
			return mistake(`%s has a typographic quote: write " instead, or put the text in plain quotes to keep it`, node.Value)
		}
		return appendString(b, node.Value), nil
	case node.Tag == "!!bool" && json.Valid([]byte(strings.ToLower(node.Value))):
		return append(b, strings.ToLower(node.Value)...), nil
	case (node.Tag == "!!int" || node.Tag == "!!float") && json.Valid([]byte(node.Value)):
		return append(b, node.Value...), nil
	default:
		return mistake("%q is ambiguous: write a plain decimal number, or put text in quotes", node.Value)
	}
}

// typographicQuotes holds the curly quotes that word processors substitute for plain quotes. YAML would
// treat them as part of a string instead of as its delimiters.
const typographicQuotes = "\u2018\u2019\u201c\u201d\u201e"

func appendString(b []byte, text string) []byte {
	out := bytes.NewBuffer(b)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false) // Operators such as >= stay readable.
	_ = encoder.Encode(text)     // A string always encodes.
	return bytes.TrimSuffix(out.Bytes(), lineFeed)
}
