package queuefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Draft is a file that is yet to be written.
type Draft struct {
	Kind, Name string // as in [File]
	Settings   []byte // a JSON object
	Private    bool   // whether only its owner may read the file
}

// FileName returns the name under which [ReadDirectory] recognizes the draft.
func (d Draft) FileName() string {
	return d.Name + map[string]string{"topic": topicSuffix, "schedule": scheduleSuffix}[d.Kind] + ".yaml"
}

// Create writes the draft into a directory, and returns its path. It fails if that exists, even as a broken link.
func (d Draft) Create(directory string) (string, error) {
	// Windows would take a name with a colon for a hidden stream of another file, and some others for devices.
	name, err := filepath.Localize(d.FileName())
	if err != nil {
		return "", errors.New("this system does not allow the file name " + d.FileName())
	}
	text, err := d.text()
	if err != nil {
		return "", err
	}
	mode := fs.FileMode(0o666)
	if d.Private {
		mode = 0o600
	}
	path := filepath.Join(directory, name)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	err = errors.Join(err, f.Close())
	if err != nil { // A truncated file could be valid, and would reset the settings that it lacks.
		return "", errors.Join(err, os.Remove(path))
	}
	return path, nil
}

func (d Draft) text() ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(d.Settings))
	decoder.UseNumber()
	blockLevels := 1
	if d.Kind == "topic" {
		blockLevels = 3 // Each subscription and each of its options gets a line.
	}
	root, err := yamlOf(decoder, blockLevels)
	if err != nil || len(root.Content) == 0 {
		return nil, err
	}
	var b bytes.Buffer
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(root), encoder.Close())
	return b.Bytes(), err
}

// plainText matches the strings that need no quotes, apart from words such as null, which the encoder quotes itself.
var plainText = regexp.MustCompile(`^[A-Za-z][\w./-]*$`)

// yamlOf converts the next JSON value, and keeps the order of its names and the digits of its numbers. The levels below
// blockLevels are written on one line.
func yamlOf(decoder *json.Decoder, blockLevels int) (*yaml.Node, error) {
	token, err := decoder.Token()
	if err != nil {
		return nil, err
	}
	node := &yaml.Node{Kind: yaml.ScalarNode}
	switch value := token.(type) {
	case json.Delim:
		return collectionOf(decoder, value, blockLevels)
	case string:
		node.Tag = "!!str"
		node.Value = value
		if !plainText.MatchString(value) {
			node.Style = yaml.DoubleQuotedStyle
		}
	case json.Number:
		node.Value = value.String()
		if strings.ContainsAny(node.Value, "eE") { // Without its tag, a number beyond the range of a float would be text.
			node.Tag = "!!float"
		}
	default:
		literal, _ := json.Marshal(value) // It is a boolean or null.
		node.Value = string(literal)
	}
	return node, nil
}

func collectionOf(decoder *json.Decoder, opening json.Delim, blockLevels int) (*yaml.Node, error) {
	node := &yaml.Node{Kind: yaml.MappingNode}
	if opening == '[' {
		node.Kind = yaml.SequenceNode
	}
	if blockLevels <= 0 {
		node.Style = yaml.FlowStyle
	}
	for decoder.More() {
		child, err := yamlOf(decoder, blockLevels-1)
		if err != nil {
			return nil, err
		}
		node.Content = append(node.Content, child)
	}
	_, err := decoder.Token() // This is the closing bracket.
	return node, err
}
