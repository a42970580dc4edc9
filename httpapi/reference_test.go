package httpapi

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// tableRows returns the cells of a reference page's rows that have this many columns.
func tableRows(t *testing.T, page string, columns int) (rows [][]string) {
	t.Helper()
	for line := range strings.Lines(readFile(t, "../docs/reference/"+page)) {
		if cells := strings.Split(line, "|"); len(cells) == columns+2 {
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			rows = append(rows, cells[1:])
		}
	}
	return rows
}

// kindsInCode returns each error kind with its HTTP status. The error kinds of channels have status 0,
// because the channel package chooses their statuses.
func kindsInCode(t *testing.T) map[string]int {
	t.Helper()
	kinds := map[string]int{}
	for _, m := range regexp.MustCompile(`Kind\w+ += "(\w+)"`).FindAllStringSubmatch(readFile(t, "../channel/refusal.go"), -1) {
		kinds[m[1]] = 0
	}
	files, _ := filepath.Glob("*.go")
	for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		for _, m := range regexp.MustCompile(`status: (\d+), kind: "(\w+)"`).FindAllStringSubmatch(readFile(t, file), -1) {
			kinds[m[2]], _ = strconv.Atoi(m[1])
		}
	}
	for kind, status := range clusterRefusals {
		kinds[kind] = status
	}
	for document := range documentWords {
		for _, code := range []fsm.Code{fsm.CodeDocumentNotFound, fsm.CodeDocumentLimit} {
			p := problemOfDocument(code, document, 0)
			kinds[p.kind] = p.status
		}
	}
	return kinds
}

func TestDocumentListsEveryKind(t *testing.T) {
	kinds := kindsInCode(t)
	kinds["queue_busy"] = 409 // This kind is reserved, and the code never returns it.
	for group := range contract().at("x-errors").fields() {
		for _, listed := range contract().at("x-errors", group).items() {
			kind := listed.text("kind")
			if kind == "" {
				continue
			}
			if status, known := kinds[kind]; !known || status != 0 && strconv.Itoa(status) != listed.text("status") {
				t.Errorf("x-errors lists %s %s, but the code has status %d (known: %v)", listed.text("status"), kind, status, known)
			}
			delete(kinds, kind)
		}
	}
	for kind := range kinds {
		t.Errorf("x-errors does not list %s", kind)
	}
}

// TestSettingTableMatchesReferencePage compares the documented defaults with a new queue's, and tries both
// ends of each range.
func TestSettingTableMatchesReferencePage(t *testing.T) {
	s := newTestServer(t, newLocalBroker())
	defaults := fields(t, do(s, "PUT", testQueue, ""))["settings"].(map[string]any)
	bodies := map[string]string{
		"retryBackoff.initialSeconds":  `{"retryBackoff":{"initialSeconds":%d,"maxSeconds":604800}}`,
		"retryBackoff.maxSeconds":      `{"retryBackoff":{"initialSeconds":1,"maxSeconds":%d}}`,
		"recvRateLimit.intervalMicros": `{"recvRateLimit":{"intervalMicros":%d,"burst":1}}`,
		"recvRateLimit.burst":          `{"recvRateLimit":{"intervalMicros":1,"burst":%d}}`,
	}
	var listed []string
	for _, row := range tableRows(t, "queue-settings.md", 4) {
		if !strings.HasPrefix(row[0], "`") {
			continue
		}
		name, standard := strings.Trim(row[0], "`"), strings.ReplaceAll(row[1], ",", "")
		body, nested := bodies[name]
		if !nested {
			listed, body = append(listed, name), `{"`+name+`":%d}`
			if got := defaults[name]; fmt.Sprint(got) != standard && (got != nil || standard != "null" && standard != "false" && standard != "0") {
				t.Errorf("%s: the page says that the default is %s, but it is %v", name, standard, got)
			}
		}
		var least, most int64
		if _, err := fmt.Sscanf(strings.TrimPrefix(strings.ReplaceAll(row[2], ",", ""), "0 or "), "%d to %d", &least, &most); err != nil {
			if _, number := defaults[name].(float64); number || nested {
				t.Errorf("%s: the page gives no range", name)
			}
			continue
		}
		for value, want := range map[int64]int{least - 1: 400, least: 200, most: 200, most + 1: 400} {
			if w := do(s, "PATCH", testQueue, fmt.Sprintf(body, value)); w.Code != want {
				t.Errorf("%s of %d: status %d, want %d", name, value, w.Code, want)
			}
		}
	}
	if slices.Sort(listed); !slices.Equal(listed, slices.Sorted(slices.Values(settingNames))) {
		t.Errorf("the page lists %v, but the API accepts %v", listed, settingNames)
	}
}
