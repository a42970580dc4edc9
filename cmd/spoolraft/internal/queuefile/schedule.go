package queuefile

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
)

// scheduleSuffix ends the name of a schedule's file, before the extension.
const scheduleSuffix = ".schedule"

// readSchedule parses a schedule's file with the API's own parser.
func (f *File) readSchedule() (*schedule.Definition, error) {
	if !fsm.ValidScheduleName(f.Name) {
		return nil, fmt.Errorf("%s: invalid schedule name: use 1 to %d of the characters A-Z a-z 0-9 _ : -", f.Path, fsm.MaxScheduleNameBytes)
	}
	text, err := textfile.Read(f.Path)
	if err != nil {
		return nil, err
	}
	documents, err := text.Settings()
	if err != nil {
		return nil, fmt.Errorf("%w (a cron expression that begins with * or @ needs quotes)", err)
	}
	settings := slices.Concat(documents...)
	fields := make([]string, len(settings))
	for i, setting := range settings {
		f.lines[setting.Name] = setting.Line
		var value []byte
		if isNumber := strings.HasSuffix(setting.Name, "Seconds") || setting.Name == "priority"; isNumber {
			if value, err = setting.JSON(); err != nil {
				return nil, &textfile.Error{File: f.Path, Line: setting.Line, Cause: err.Error()}
			}
		} else if value, err = text.LiteralJSON(asText(setting.Value)); err != nil {
			return nil, err
		}
		fields[i] = jsonField(setting.Name, value)
	}
	d, err := httpapi.ParseSchedule(jsonObject(fields))
	if err == nil {
		return &d, nil
	}
	// The fields depend on each other and are parsed together, so the line comes from the error's text.
	for _, setting := range settings {
		if strings.HasPrefix(err.Error(), "The field "+setting.Name+" ") || strings.HasSuffix(err.Error(), `"`+setting.Name+`"`) {
			return nil, &textfile.Error{File: f.Path, Line: setting.Line, Cause: err.Error()}
		}
	}
	return nil, fmt.Errorf("%s: %w", f.Path, err)
}

// asText turns numbers and booleans into strings as they were written, because 007 is a valid name, payload
// or attribute.
func asText(node *yaml.Node) *yaml.Node {
	if node.Tag == "!!int" || node.Tag == "!!float" || node.Tag == "!!bool" {
		node.Tag = "!!str"
	}
	for _, child := range node.Content {
		asText(child)
	}
	return node
}
