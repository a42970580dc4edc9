package worker

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

// A worker may be the command of another worker, whose message has another stable id.
func TestACommandNeverInheritsAStableID(t *testing.T) {
	t.Setenv("SPOOLER_STABLE_ID", "outer")
	for id, want := range map[string][]string{"": nil, "own": {"SPOOLER_STABLE_ID=own"}} {
		var d client.Delivery
		d.SetStableID(id)
		got := slices.DeleteFunc(environWithStableID(&d), func(v string) bool { return !strings.HasPrefix(v, "SPOOLER_STABLE_ID=") })
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
