package worker

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func TestOnlyAChosenLingerReachesTheTimeout(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for _, set := range []bool{false, true} {
		if got := (workJob{linger: 2 * time.Hour, lingerIsSet: set}).lingerWithin(ctx); got > time.Hour/2 != set {
			t.Errorf("with --linger set %v, the worker waits for %v", set, got)
		}
	}
}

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
