package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Setting is a name and its value in a YAML file.
type Setting struct {
	Name  string
	Line  int
	Value *yaml.Node // never an alias
}

// Settings parses the text as YAML and returns the settings of each document, in line order. If it finds a
// mistake, it returns the error together with the documents before the mistake.
func (t Text) Settings() (documents [][]Setting, err error) {
	if at := bytes.IndexFunc(t.Data, forbiddenInYAML); at >= 0 {
		r, _ := utf8.DecodeRune(t.Data[at:])
		return nil, t.ErrorAt(at, "YAML does not allow the control character %U", r)
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(t.Data)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return documents, t.yamlError(err)
		}
		settings, err := t.SettingsOf(document.Content[0])
		if err != nil {
			return documents, err
		}
		documents = append(documents, settings)
	}
}

// forbiddenInYAML reports whether r is a character that the YAML parser rejects without giving its
// position.
func forbiddenInYAML(r rune) bool {
	return unicode.IsControl(r) && r != '\n' && r != '\t' && r != '\u0085'
}

// SettingsOf returns the names and values of a mapping in the text, in the order of their lines.
func (t Text) SettingsOf(root *yaml.Node) (settings []Setting, err error) {
	if root.Kind != yaml.MappingNode && root.Tag != "!!null" {
		return nil, &Error{File: t.File, Line: root.Line, Cause: `expected settings in the form "name: value", with a space after the colon`}
	}
	for pair := range slices.Chunk(root.Content, 2) {
		if pair[0].Tag == "!!null" { // Decode would silently drop the name "null".
			pair[0].Tag = "!!str"
		}
	}
	var values map[string]yaml.Node
	if err := root.Decode(&values); err != nil { // Decode resolves merge keys and rejects repeated names.
		return nil, t.yamlError(err)
	}
	for name, value := range values {
		s := Setting{Name: name, Line: value.Line, Value: cmp.Or(value.Alias, &value)}
		for pair := range slices.Chunk(root.Content, 2) {
			if pair[0].Value == name {
				s.Line = pair[0].Line
			}
		}
		settings = append(settings, s)
	}
	slices.SortFunc(settings, func(a, b Setting) int { return cmp.Or(a.Line-b.Line, cmp.Compare(a.Name, b.Name)) })
	return settings, nil
}

var yamlPosition = regexp.MustCompile(`line (\d+): (.*)`)

// pasted matches two common results of pasting text: a code fence, and a no-break space in the indentation
// or after a name. The YAML parser's errors mention neither cause, and give the wrong line for a no-break
// space.
var pasted = regexp.MustCompile("(?m)^(?:" + fence + `|[ \w:-]*\x{a0})`)

// yamlError converts an error of the YAML parser to an [Error] with a line number. If the parser's message
// has no line number, the mistake is on the first line.
func (t Text) yamlError(err error) error {
	if at := pasted.FindIndex(t.Data); at != nil {
		if t.Data[at[0]] == fence[0] {
			return t.ErrorAt(at[0], "invalid YAML: %s", fenceAdvice)
		}
		return t.ErrorAt(at[1]-len("\u00a0"), "invalid YAML: replace the no-break space (U+00A0) with a plain space")
	}
	line, cause := 1, strings.TrimPrefix(err.Error(), "yaml: ")
	if found := yamlPosition.FindStringSubmatch(cause); found != nil {
		line, _ = strconv.Atoi(found[1])
		cause = found[2]
	}
	if bytes.Contains(t.Data, []byte("\n\t")) {
		cause += " (indent with spaces, not tabs)"
	}
	return &Error{File: t.File, Line: line, Cause: "invalid YAML: " + cause}
}

// JSON returns the value as JSON. Numbers are decimal even with leading zeros, which YAML
// would read as octal.
func (s Setting) JSON() ([]byte, error) {
	if err := makeDecimal(s.Value); err != nil {
		return nil, err
	}
	var value any
	if err := s.Value.Decode(&value); err != nil {
		return nil, err
	}
	return json.Marshal(value)
}

var (
	leadingZeros   = regexp.MustCompile(`^([-+]?)0[0_]*(\d[\d_]*)$`)
	maybeThousands = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)
)

func makeDecimal(node *yaml.Node) error {
	if node.Tag == "!!int" || node.Tag == "!!float" {
		if maybeThousands.MatchString(node.Value) {
			return fmt.Errorf("%s is ambiguous: write a whole number without separators", node.Value)
		}
		node.Value = leadingZeros.ReplaceAllString(node.Value, "$1$2")
	}
	for _, child := range node.Content {
		if err := makeDecimal(child); err != nil {
			return err
		}
	}
	return nil
}
