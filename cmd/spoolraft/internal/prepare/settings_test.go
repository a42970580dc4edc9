package prepare

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
)

func TestASettingMovesAsItWasWritten(t *testing.T) {
	parse := func(text string) settingsFile {
		t.Helper()
		f, err := parseSettings(textfile.Text{Data: []byte(text)})
		if err != nil {
			t.Fatalf("%v in:\n%s", err, text)
		}
		return f
	}
	for _, written := range []string{
		"channel-allow: a,b # why\n", "channel-allow: [a,b]\n", "channel-allow: [\n  a,\n  b\n]\n", "channel-allow:\n- a\n- b\n",
		"channel-allow:\n  - a\n\n  - b\n", "channel-allow:\n  - a\n#  - c\n  - b\n",
	} {
		for _, after := range []string{"", "\n# The next\npeer: x\n"} {
			own := parse("peer-tls: .\n" + written + after)
			moved, err := own.textOf(own.settings[1])
			if err != nil || moved != written {
				t.Fatalf("%q moves as %q: %v", written, moved, err)
			}
			config, err := parse(moved).withCopy(own)
			want := "peer-tls: .\n" + after + copyBegins + written + copyEnds
			if err != nil || config != want || !parse(config).has("channel-allow", "a,b") {
				t.Errorf("%q gives %q: %v", written, config, err)
			}
		}
	}
	for _, shared := range []string{"{channel-allow: a, log-level: warn}", "  channel-allow: a\n  log-level: warn", "log-level: &x warn\nchannel-allow: a"} {
		config, err := parse(shared).withCopy(parse("peer-tls: ."))
		if got := parse(config); err != nil || !got.has("channel-allow", "a") || !got.has("log-level", "warn") || !strings.HasPrefix(config, "peer-tls: .\n") {
			t.Errorf("%q gives %q: %v", shared, config, err)
		}
	}
}
