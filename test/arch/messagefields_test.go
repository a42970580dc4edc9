package arch

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These are the files that must mention a field of a message. See
// docs/contributing/shared-formats.md#add-a-field-to-a-message.
var (
	placesOfASentField = []string{
		"fsm/command_valid.go", "fsm/wire_options.go", "fsm/version.go", "fsm/version_needs_test.go", "fsm/model/bounds.go",
		"cluster/internal/sim/author.go",
		"httpapi/headers.go", "httpapi/openapi.yaml", "httpapi/internal/input/send.go",
		"httpapi/internal/batch/json.go", "httpapi/internal/batch/binary.go", "httpapi/internal/batch/FORMAT.md",
		"client/send.go", "client/binary.go",
		"clients/python/src/spoolraft/_client.py", "clients/python/src/spoolraft/_messages.py", "clients/python/src/spoolraft/_requests.py",
		"clients/typescript/src/message.ts", "clients/typescript/src/requests.ts",
		"cmd/spoolraft/internal/cli/send.go", "cmd/spoolraft/internal/imports/fields.go",
		"cmd/spoolraft/internal/offline/debugentry.go", "cmd/spoolraft/internal/offline/debugtable.go",
		"httpapi/console/files/send.js", "docs/reference/http-messages.md", "docs/reference/http-batches.md",
	}
	placesOfAStoredField = []string{
		"fsm/send.go", "fsm/send_coalesce.go", "fsm/job_move.go", "fsm/message_touched.go", "fsm/message_untouched.go",
		"fsm/receive.go", "fsm/command_result.go", "fsm/query.go", "fsm/query_read.go",
		"fsm/snapshot_record.go", "fsm/snapshot_image.go", "fsm/snapshot_builder.go", "snapshot/FORMAT.md", "fsm/model/model.go",
		"httpapi/metadata.go", "httpapi/listing.go", "client/metadata.go", "client/messages.go",
		"clients/typescript/src/delivery.ts", "clients/typescript/src/resources.ts",
		"cmd/spoolraft/internal/cli/delivery.go", "httpapi/console/files/message.js",
	}
)

// TestMessageFieldsAreEverywhere is a checklist. It finds the files that were forgotten, not those that are wrong.
func TestMessageFieldsAreEverywhere(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile("../../" + path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	body := func(path, start string) string {
		_, rest, ok := strings.Cut(read(path), start)
		if !ok {
			t.Fatalf("%s lacks %q", path, start)
		}
		rest, _, _ = strings.Cut(rest, "\n}")
		return rest
	}
	notFields := []string{"Envelope", "Topic", "Compressed"} // These say how a message travels.
	stored := body("fsm/message.go", "type message struct {")
	options := regexp.MustCompile(`\bopt([A-Z]\w*)`).FindAllStringSubmatch(body("fsm/command_options.go", ") messageOptions()"), -1)
	if len(options) <= len(notFields) {
		t.Fatalf("messageOptions has only %v", options)
	}
	for _, option := range options {
		name, places := option[1], placesOfASentField
		if slices.Contains(notFields, name) {
			continue
		}
		if regexp.MustCompile(`(?i)\n\t` + name).MatchString(stored) {
			places = slices.Concat(places, placesOfAStoredField)
		}
		anySpelling := regexp.MustCompile("(?i)" + strings.Join(regexp.MustCompile(`[A-Z][^A-Z]*`).FindAllString(name, -1), "[-_]?"))
		for _, path := range places {
			if !anySpelling.MatchString(read(path)) {
				t.Errorf("%s does not mention the message field %s", path, name)
			}
		}
	}
}
