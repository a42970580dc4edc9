package queuefile

import (
	"encoding/json"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
)

// topicSuffix ends the name of a topic's file, before the extension.
const topicSuffix = ".topic"

// Topic holds the contents of a topic's file.
type Topic struct {
	Settings      fsm.TopicPatch
	Subscriptions fsm.Subscribers
}

// readTopic parses a topic's file with the API's own parsers. If the file has several YAML documents, the
// contents of all of them apply.
func (f *File) readTopic() error {
	if !fsm.ValidTopicName(f.Name) {
		return fmt.Errorf("%s: invalid topic name: use 1 to %d of the characters A-Z a-z 0-9 _ : -", f.Path, fsm.MaxTopicNameBytes)
	}
	text, err := textfile.Read(f.Path)
	if err != nil {
		return err
	}
	documents, err := text.Settings()
	if err != nil {
		return err
	}
	var fields []string
	for _, document := range documents {
		for _, setting := range document {
			if setting.Name == "subscriptions" {
				if err := f.readSubscriptions(text, setting); err != nil {
					return err
				}
				continue
			}
			value, err := setting.JSON()
			if err == nil {
				fields = append(fields, jsonField(setting.Name, value))
				f.Topic.Settings, err = httpapi.ParseTopicSettings(jsonObject(fields))
			}
			if err != nil {
				return &textfile.Error{File: f.Path, Line: setting.Line, Cause: err.Error()}
			}
		}
	}
	return nil
}

func (f *File) readSubscriptions(text textfile.Text, list textfile.Setting) error {
	mistake := func(line int, format string, args ...any) error {
		return &textfile.Error{File: text.File, Line: line, Cause: fmt.Sprintf(format, args...)}
	}
	if list.Value.Kind != yaml.MappingNode && list.Value.Tag != "!!null" {
		return mistake(list.Line, `subscriptions must have an indented line "QUEUE:" for each queue, without a dash`)
	}
	queues, err := text.SettingsOf(list.Value)
	if err != nil {
		return err
	}
	for _, queue := range queues {
		if !fsm.ValidName(queue.Name) {
			return mistake(queue.Line, "invalid queue name: use 1 to %d of the characters A-Z a-z 0-9 _ : -", fsm.MaxNameBytes)
		}
		for _, earlier := range f.Topic.Subscriptions {
			if earlier.Queue == queue.Name {
				return mistake(queue.Line, "the queue %s is subscribed more than once", queue.Name)
			}
		}
		if len(f.Topic.Subscriptions) == fsm.MaxSubscriptions {
			return mistake(queue.Line, "a topic can have at most %d subscriptions", fsm.MaxSubscriptions)
		}
		settings, err := text.SettingsOf(queue.Value)
		if err != nil {
			return err
		}
		f.lines[queue.Name] = queue.Line
		fields := make([]string, len(settings))
		for i, setting := range settings {
			f.lines[queue.Name+"."+setting.Name] = setting.Line
			value, err := text.LiteralJSON(setting.Value)
			if setting.Name == "deadLetterQueue" && setting.Value.Kind == yaml.ScalarNode && setting.Value.Tag != "!!null" {
				value, err = json.Marshal(setting.Value.Value) // A name such as 007 is text.
			}
			if err != nil {
				return err
			}
			fields[i] = jsonField(setting.Name, value)
		}
		// The fields are parsed together, because the field filterOn decides which values of the filter field are
		// valid.
		parsed, err := httpapi.ParseSubscription(jsonObject(fields))
		if err != nil {
			return mistake(queue.Line, "subscription %s: %v", queue.Name, err)
		}
		if parsed.DeadLetterQueue == queue.Name {
			return mistake(queue.Line, "subscription %s: deadLetterQueue must name another queue", queue.Name)
		}
		f.Topic.Subscriptions = append(f.Topic.Subscriptions, fsm.Subscriber{Queue: queue.Name, Subscription: parsed})
	}
	return nil
}

func jsonField(name string, value []byte) string {
	quoted, _ := json.Marshal(name) // A string always encodes.
	return fmt.Sprintf("%s:%s", quoted, value)
}

func jsonObject(fields []string) string { return "{" + strings.Join(fields, ",") + "}" }
