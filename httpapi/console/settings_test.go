package console

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestSettingTableMatchesForm(t *testing.T) {
	script, err := os.ReadFile("files/settings.js")
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for _, row := range regexp.MustCompile(`(?m)^  \['(\w+)', `).FindAllSubmatch(script, -1) {
		got = append(got, string(row[1]))
	}
	for s := range (fsm.AllFields &^ fsm.FieldPaused).Settings() { // Skip the paused setting, because the console has a separate button for it.
		want = append(want, s.Name)
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("the form has the settings %v, want %v", got, want)
	}
}
