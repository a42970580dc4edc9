package apply

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/queuefile"
	"github.com/spoolraft/spoolraft/fsm"
)

// Drafts returns the files that declare a spool as it is, without the settings that have their defaults. Its warnings
// name what the files cannot say, and what their reader should know.
func (s *Spool) Drafts() (drafts []queuefile.Draft, warnings []string, _ error) {
	for _, q := range sorted(s.queues) {
		if q.State != queueActive {
			warnings = append(warnings, fmt.Sprintf("the queue %s gets no file, because it is being deleted", q.Name))
			continue
		}
		have, err := settingsOf(q.Settings)
		if err != nil {
			return nil, nil, fmt.Errorf("the settings of the queue %s cannot be read (%w): use the same release as the server", q.Name, err)
		}
		if have.Paused {
			warnings = append(warnings, fmt.Sprintf("the queue %s is paused: remove that line from its file when you resume it, or apply pauses it again", q.Name))
		}
		own := clientFields(have, withExpiry(differing(withDefaults(fsm.Patch{}), have)))
		drafts = append(drafts, queuefile.Draft{Kind: kindQueue, Name: q.Name, Settings: encode(own)})
	}
	for _, t := range sorted(s.topics) {
		drafts = append(drafts, queuefile.Draft{Kind: kindTopic, Name: t.Name, Settings: encode(topicFile(t))})
	}
	for _, schedule := range sorted(s.schedules) {
		if schedule.State == schedulePaused {
			warnings = append(warnings, fmt.Sprintf("the schedule %s is paused, which no file can say, so it would run in another spool", schedule.Name))
		}
		hasContent := len(schedule.Payload)+len(schedule.Attributes) > 0
		if hasContent {
			warnings = append(warnings, fmt.Sprintf("the schedule %s has a payload or attributes: check its file for secrets before you commit it", schedule.Name))
		}
		drafts = append(drafts, queuefile.Draft{Kind: kindSchedule, Name: schedule.Name, Settings: encode(scheduleFile(schedule.ScheduleSettings)), Private: hasContent})
	}
	return drafts, warnings, nil
}

func topicFile(t client.Topic) fields {
	all := fields{}
	for _, c := range changes(fieldsOf(defaultTopic), fieldsOf(t.Settings)) {
		all[c.Setting] = c.New
	}
	subscriptions := map[string]client.SubscribeOptions{}
	for _, s := range t.Subscriptions {
		subscriptions[s.Queue] = withoutDefaultScope(s.SubscribeOptions)
	}
	if len(subscriptions) > 0 {
		all["subscriptions"] = subscriptions
	}
	return all
}

// scheduleFile keeps a payload in base64 unless people can read it as text.
func scheduleFile(s client.ScheduleSettings) fields {
	if s.TimeZone == "UTC" {
		s.TimeZone = ""
	}
	if s.Missed == "latest" {
		s.Missed = ""
	}
	isControl := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	if !utf8.Valid(s.Payload) || bytes.ContainsFunc(s.Payload, isControl) {
		return fieldsOf(s)
	}
	return scheduleFields(s)
}
