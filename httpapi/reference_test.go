package httpapi

import (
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

// kindsInCode returns each error kind with its HTTP status. The error kinds of channels have status 0,
// because the channel package chooses their statuses.
func kindsInCode(t *testing.T) map[string]int {
	t.Helper()
	kinds := map[string]int{kindNoLeader: 503}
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
