package snapshot

import (
	"os"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestSettingTableMatchesFormat(t *testing.T) {
	format, err := os.ReadFile("FORMAT.md")
	if err != nil {
		t.Fatal(err)
	}
	for s := range fsm.AllFields.Settings() {
		if s.Since != settingsV1 && s.Since != settingsV4 && s.Since != settingsV5 && s.Field != fsm.FieldPaused {
			t.Errorf("a queue record has no place for %s, a setting of log version %d", s.Name, s.Since)
		}
		if s.Since >= settingsV5 && !strings.Contains(string(format), s.Name) {
			t.Errorf("FORMAT.md does not mention %s", s.Name)
		}
	}
}
