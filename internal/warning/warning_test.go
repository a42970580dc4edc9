package warning

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestWarningsWithoutKindsDoNotShiftTheOthers(t *testing.T) {
	var released, all List
	if err := json.Unmarshal([]byte(`{"Warnings":["b"]}`), &released); err != nil {
		t.Fatal(err)
	}
	all.Add(SplitBrain, "a")
	all.Append(released)
	all.Add(NodeFull, "c", "d")
	want := []Warning{{SplitBrain, "a"}, {Unknown, "b"}, {NodeFull, "c"}, {NodeFull, "d"}}
	if got := all.Details(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheManualNamesEveryKind(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	manual := read("../../docs/operations/health.md") + read("../../httpapi/openapi.yaml")
	for _, kind := range regexp.MustCompile(`= "(\w+)"`).FindAllStringSubmatch(read("kinds.go"), -1) {
		if !strings.Contains(manual, "`"+kind[1]+"`") {
			t.Errorf("the manual does not explain the kind %s", kind[1])
		}
	}
}
