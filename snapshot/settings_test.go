package snapshot

import (
	"os"
	"slices"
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
		if placed := slices.Contains([]fsm.Version{settingsV1, settingsV4, settingsV5, settingsV7, settingsV10}, s.Since); !placed && s.Field != fsm.FieldPaused {
			t.Errorf("a queue record has no place for %s, a setting of log version %d", s.Name, s.Since)
		}
		if s.Since >= settingsV5 && !strings.Contains(string(format), s.Name) {
			t.Errorf("FORMAT.md does not mention %s", s.Name)
		}
	}
}
