package queuefile

import (
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
)

// readQueue parses a queue's file with the API's own parser. It runs the parser again after each setting, so
// that an error can name the line of the offending setting. If the file has several YAML documents, the
// settings of all of them apply.
func (f *File) readQueue() error {
	if !fsm.ValidName(f.Name) {
		return fmt.Errorf("%s: invalid queue name: use 1 to %d of the characters A-Z a-z 0-9 _ : -", f.Path, fsm.MaxNameBytes)
	}
	text, err := textfile.Read(f.Path)
	if err != nil {
		return err
	}
	documents, syntaxErr := text.Settings()
	var fields []string
	for _, document := range documents {
		for _, setting := range deadLetterQueueFirst(document) {
			f.lines[setting.Name] = setting.Line
			field, err := f.jsonField(setting)
			if err == nil {
				fields = append(fields, field)
				f.Settings, err = httpapi.ParseSettings(jsonObject(fields))
			}
			if err != nil {
				return &textfile.Error{File: f.Path, Line: setting.Line, Cause: err.Error()}
			}
		}
	}
	return syntaxErr
}

// deadLetterQueueFirst reorders a document's settings, because some are valid only with a dead-letter queue.
func deadLetterQueueFirst(settings []textfile.Setting) []textfile.Setting {
	i := slices.IndexFunc(settings, func(s textfile.Setting) bool { return s.Name == "deadLetterQueue" })
	if i < 0 {
		return settings
	}
	return slices.Concat(settings[i:i+1], settings[:i], settings[i+1:])
}

// jsonField writes a setting as a field of a create request.
func (f *File) jsonField(s textfile.Setting) (string, error) {
	if s.Name == "deadLetterQueue" && s.Value.Kind == yaml.ScalarNode && s.Value.Tag != "!!null" {
		if s.Value.Value == f.Name {
			return "", errors.New("deadLetterQueue must name another queue")
		}
		s.Value.Tag = "!!str" // Force a string, because values such as 007 and 2026-01-02 are valid queue names.
	}
	value, err := s.JSON()
	return jsonField(s.Name, value), err
}
