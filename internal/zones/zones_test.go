package zones

import (
	"io/fs"
	"os"
	"testing"
	"testing/fstest"
	"time"
)

// movedToTokyo returns a directory in which Vancouver has the time of Tokyo.
func movedToTokyo(t *testing.T, heading string) string {
	dir := t.TempDir()
	tokyo, _ := fs.ReadFile(find("", "").sources[0], "Asia/Tokyo")
	if err := os.CopyFS(dir, fstest.MapFS{"America/Vancouver": {Data: tokyo}, "tzdata.zi": {Data: []byte(heading)}}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func hoursInDecember(t *testing.T, r *Rules, name string) int {
	t.Helper()
	zone, err := r.Load(name)
	if err != nil {
		t.Fatal(err)
	}
	_, offset := time.Date(2026, 12, 1, 0, 0, 0, 0, zone).Zone()
	return offset / 3600
}

func TestTheChosenOrTheNewestRulesApply(t *testing.T) {
	ours, older, newer := find("", "").Version, movedToTokyo(t, "# version 2025b\n"), movedToTokyo(t, "# version 2099a\nR d")
	for name, tt := range map[string]struct {
		chosen, system, version string
		hours                   int
	}{
		"the image":          {"", "", ours, -7},
		"an older system":    {"", older, ours, -7},
		"a newer system":     {"", newer, "2099a", 9},
		"no version":         {"", movedToTokyo(t, ""), "unknown", 9},
		"a chosen directory": {older, "", "2025b", 9},
		"a chosen archive":   {"zoneinfo.zip", newer, ours, -7},
		"an empty mount":     {t.TempDir(), t.TempDir(), ours, -7},
	} {
		r := find(tt.chosen, tt.system)
		if hours := hoursInDecember(t, r, "America/Vancouver"); hours != tt.hours || r.Version != tt.version || (r.Ignored != "") != (name == "an empty mount") {
			t.Errorf("%s: got %d hours from %+v", name, hours, r)
		}
		if hoursInDecember(t, r, "Europe/Berlin") != 1 {
			t.Errorf("%s: Berlin has moved", name)
		}
	}
}

func TestAZoneOutlastsItsFile(t *testing.T) {
	dir := movedToTokyo(t, "")
	r := find(dir, "")
	before := hoursInDecember(t, r, "America/Vancouver")
	if err := os.RemoveAll(dir); err != nil || hoursInDecember(t, r, "America/Vancouver") != before {
		t.Errorf("the zone has changed: %v", err)
	}
}
