package server

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestScheduleFilesAreReadAsWritten(t *testing.T) {
	files, err := readQueues(queueDirectory(t, map[string]string{
		"a.Schedule.yml": "everySeconds: 0600\nqueue: 007\npayload: 1.50\npriority: 7\n---\nattributes: {full: True, day: 2026-01-02}\n",
		"a.yaml":         "",
	}), discardLog)
	if err != nil || len(files) != 2 || files[1].Name != "a" || files[1].Schedule == nil {
		t.Fatalf("got %+v and %v, want the queue and then the schedule", files, err)
	}
	if d := files[1].Schedule; d.EverySeconds != 600 || d.Priority != 7 || d.Queue != "007" || string(d.Payload) != "1.50" || d.Attributes["full"] != "True" || d.Attributes["day"] != "2026-01-02" {
		t.Errorf("got %+v", d)
	}
}

func TestMistakesInScheduleFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     ": A schedule must have exactly one of the fields cron and everySeconds",
		"cron: 0 25 * * *\n":                   ":2: The field cron is invalid: the hour",
		"cron: */5 * * * *\n":                  "needs quotes",
		"cron: '@daily'\ntimeZone: Berlin\n":   ":3: The field timeZone",
		"every: 10s\n":                         `:2: The body has the unknown field "every"`,
		"everySeconds: 1\npayload: {\"a\": 1}": ":3: The field payload must be a string",
	} {
		dir := queueDirectory(t, map[string]string{"s.schedule.yaml": "queue: q\n" + text})
		_, err := readQueues(dir, discardLog)
		if err == nil || !strings.HasPrefix(err.Error(), filepath.Join(dir, "s.schedule.yaml")) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
