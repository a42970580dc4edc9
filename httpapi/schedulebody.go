package httpapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
	"github.com/spoolraft/spoolraft/internal/jsonscan"
)

const (
	maxEverySeconds = 366 * 24 * 60 * 60
	maxCronBytes    = 512
)

var scheduleFields = []string{
	"cron", "timeZone", "everySeconds", "startAt", "endAt", "missed", "queue", "topic", "payload", "payloadBase64", "attributes", "group", "tenant", "delaySeconds", "priority",
}

// ParseSchedule parses the body of a request that declares a schedule. The error states only what is
// wrong, so it also suits a schedule that comes from a file.
func ParseSchedule(body string) (schedule.Definition, error) {
	d := schedule.Definition{Missed: schedule.DefaultMissed}
	has := map[string]bool{}
	err := input.Body(body, scheduleFields, func(field int, value string) error {
		has[scheduleFields[field]] = true
		return readScheduleField(&d, scheduleFields[field], value)
	})
	switch {
	case err != nil:
		return d, err
	case has["cron"] == has["everySeconds"]:
		return d, input.Errorf("A schedule must have exactly one of the fields cron and everySeconds")
	case has["queue"] == has["topic"]:
		return d, input.Errorf("A schedule must have exactly one of the fields queue and topic")
	case has["payload"] && has["payloadBase64"]:
		return d, input.Errorf("A schedule may have only one of the fields payload and payloadBase64")
	case has["timeZone"] && !has["cron"]:
		return d, input.Errorf("The field timeZone applies only to cron, because an interval is the same in every zone")
	case has["endAt"] && !d.EndAt.After(d.StartAt):
		return d, input.Errorf("The field endAt must be later than the start")
	case has["cron"] && !has["timeZone"]:
		d.TimeZone = "UTC"
	}
	if err := d.Check(); err != nil {
		return d, input.Errorf("The field %v", err)
	}
	return d, checkScheduledMessage(&d)
}

func readScheduleField(d *schedule.Definition, name, value string) (err error) {
	what := "field " + name
	switch name {
	case "everySeconds":
		return input.Number(what, value, 1, maxEverySeconds, &d.EverySeconds)
	case "delaySeconds":
		return input.Number(what, value, 0, fsm.MaxDelaySeconds, &d.DelaySeconds)
	case "priority":
		return input.Priority(what, value, &d.Priority)
	case "attributes":
		d.Attributes, err = input.Attributes(what, value)
		return err
	}
	text, ok := jsonscan.Text(value)
	if !ok {
		return input.Errorf("The %s must be a string of valid Unicode", what)
	}
	switch name {
	case "cron":
		if d.Cron = strings.Join(strings.Fields(text), " "); len(d.Cron) > maxCronBytes {
			return input.Errorf("The field cron must have at most %d characters", maxCronBytes)
		}
	case "timeZone":
		d.TimeZone = text
	case "startAt":
		d.StartAt, err = parseScheduleTime(what, text)
	case "endAt":
		d.EndAt, err = parseScheduleTime(what, text)
	case "missed":
		if d.Missed = schedule.Missed(text); !d.Missed.Valid() {
			return input.Errorf("The field missed must be latest, all or skip")
		}
	case "queue":
		if d.Queue = text; !fsm.ValidName(text) {
			return input.Errorf("The field queue must have 1 to %d characters from A-Z a-z 0-9 _ : -", fsm.MaxNameBytes)
		}
	case "topic":
		if d.Topic = text; !fsm.ValidTopicName(text) {
			return input.Errorf("The field topic must have 1 to %d characters from A-Z a-z 0-9 _ : -", fsm.MaxTopicNameBytes)
		}
	case "payload":
		d.Payload = []byte(text)
	case "payloadBase64":
		if d.Payload, err = base64.StdEncoding.Strict().DecodeString(text); err != nil {
			return input.Errorf("The field payloadBase64 must be padded base64")
		}
	case "group":
		d.Group, err = text, input.CheckGroup(what, text)
	case "tenant":
		d.Tenant, err = text, input.CheckTenant(what, text)
	}
	return err
}

// parseScheduleTime reads a start or an end. It drops the fraction, because ticks are whole seconds.
func parseScheduleTime(what, text string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	at = at.UTC().Truncate(time.Second)
	if err != nil || at.Year() < 1970 || at.Year() > 2999 {
		return at, input.Errorf("The %s must be an RFC 3339 time with an offset, such as 2027-03-01T09:00:00+01:00, in the years 1970 to 2999", what)
	}
	return at, nil
}

func checkScheduledMessage(d *schedule.Definition) error {
	for _, name := range []string{schedule.NameAttribute, schedule.TickAttribute} {
		if _, ok := d.Attributes[name]; ok {
			return input.Errorf("The field attributes must not have %s, which the schedule sets itself", name)
		}
	}
	if len(d.Attributes) > fsm.MaxAttributes-2 {
		return input.Errorf("The field attributes may have at most %d attributes, because the schedule adds two", fsm.MaxAttributes-2)
	}
	size := len(d.Payload)
	if len(d.Attributes) > 0 {
		text, _ := json.Marshal(d.Attributes) // Strings always encode.
		size += len(text)
	}
	if size > schedule.MaxMessageBytes {
		return input.Errorf("The field payload must have at most %d bytes, together with the attributes as JSON", schedule.MaxMessageBytes)
	}
	var s input.Send
	err := s.SetEnvelope("field attributes", d.Group, d.Attributes)
	if d.Tenant != "" {
		err = cmp.Or(err, s.SetTenant("field tenant", d.Tenant))
	}
	return err
}
