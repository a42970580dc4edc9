package server

import (
	"testing"

	"github.com/spoolraft/spoolraft/internal/budget"
)

// Client connections never take the file descriptors that the log needs.
func TestConnectionsWithinFiles(t *testing.T) {
	for _, test := range []struct {
		asked int
		files uint64
		want  int
	}{
		{20_000, 1 << 20, 20_000},
		{20_000, 65_536, 20_000},
		{20_000, 1024, 768},
		{0, 1024, 768},
		{100, 1024, 100},
		{20_000, 150, 70},
		{20_000, 64, 16},
		{0, 1<<64 - 1, 1 << 30},
	} {
		if got := connectionsWithin(test.asked, test.files); got != test.want {
			t.Errorf("%d asked for with %d files: %d, want %d", test.asked, test.files, got, test.want)
		}
	}
}

// Idle client connections leave most of the memory budget for stored data.
func TestConnectionsWithinMemory(t *testing.T) {
	for _, test := range []struct {
		memory    budget.Size
		encrypted bool
		want      int
	}{
		{8 << 20, false, 102},
		{8 << 20, true, 34},
		{1 << 40, false, 200},
		{0, false, 200},
	} {
		if got := connectionsAllowed(200, test.memory, test.encrypted); got != test.want {
			t.Errorf("%s, encrypted %v: %d connections, want %d", test.memory, test.encrypted, got, test.want)
		}
	}
}

func TestSpareConnections(t *testing.T) {
	if limit, spare := connectionLimits(5, 32<<20, true); limit != 5 || spare != 17 {
		t.Errorf("a low limit gives %d and %d spare connections, want 5 and 17", limit, spare)
	}
	if limit, spare := connectionLimits(0, 0, false); limit != 0 && limit+spare != connectionsAllowed(0, 0, false) {
		t.Errorf("%d and %d spare connections do not match the open file limit", limit, spare)
	}
}
