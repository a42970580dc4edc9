package apply

import (
	"reflect"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
)

// laterDefaults has the settings whose defaults depend on the log version at which a cluster was created. The API does not
// reveal a cluster's own, so a plan always uses today's.
var laterDefaults = fsm.AdoptRules(fsm.LastVersion, true).Patch

// withDefaults returns the settings of a file, and the defaults of those that it omits.
func withDefaults(file fsm.Patch) fsm.Settings {
	all := fsm.DefaultSettings()
	all.RetentionSeconds = 0
	all.DeadLetterExpired = file.To.DeadLetterQueue != ""
	for _, patch := range []fsm.Patch{laterDefaults, file} {
		for s := range patch.Set.Settings() {
			reflect.ValueOf(s.Pointer(&all)).Elem().Set(reflect.ValueOf(s.Value(&patch.To)))
		}
	}
	return all
}

// settingsOf converts the settings in a response.
func settingsOf(applied client.AppliedSettings) (fsm.Settings, error) {
	all := fieldsOf(applied)
	delete(all, "effectiveRetentionSeconds")
	patch, err := httpapi.ParseSettings(string(encode(all)))
	return patch.To, err
}

// differing returns the settings in which two queues differ.
func differing(have, want fsm.Settings) (set fsm.Field) {
	for s := range fsm.AllFields.Settings() {
		if s.Value(&have) != s.Value(&want) {
			set |= s.Field
		}
	}
	return set
}

// withExpiry adds deadLetterExpired to settings that name a dead-letter queue, because that changes its default.
func withExpiry(set fsm.Field) fsm.Field {
	if set&fsm.FieldDeadLetterQueue != 0 {
		return set | fsm.FieldDeadLetterExpired
	}
	return set
}

// clientFields returns some settings with the client's types.
func clientFields(settings fsm.Settings, set fsm.Field) fields {
	all := fields{}
	for s := range set.Settings() {
		switch value := s.Value(&settings).(type) {
		case fsm.RateLimit:
			all[s.Name] = convert[client.RateLimit](value)
		case fsm.Backoff:
			all[s.Name] = convert[client.RetryBackoff](value)
		case fsm.Coalescing:
			all[s.Name] = value.String()
		default:
			all[s.Name] = value
		}
	}
	return all
}

// shownFields is like [clientFields], but leaves out the values for which a file has null.
func shownFields(settings fsm.Settings, set fsm.Field) fields {
	all := clientFields(settings, set)
	for name, value := range all {
		switch value {
		case "", client.RateLimit{}, client.RetryBackoff{}:
			delete(all, name)
		}
	}
	return all
}
