package propose

import (
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/fsm"
)

// A Raft error becomes [fsm.ErrNotApplied] only if the proposed entry cannot be in any node's log.
func TestTranslate(t *testing.T) {
	tests := []struct {
		err  error
		want error
	}{
		{nil, nil},
		{raft.ErrNotLeader, fsm.ErrNotApplied},
		{raft.ErrLeadershipTransferInProgress, fsm.ErrNotApplied},
		{raft.ErrEnqueueTimeout, fsm.ErrNotApplied},
		{raft.ErrLeadershipLost, fsm.ErrUnknown},
		{raft.ErrAbortedByRestore, fsm.ErrUnknown},
		{raft.ErrRaftShutdown, fsm.ErrUnknown},
		{io.ErrUnexpectedEOF, fsm.ErrUnknown}, // The log could not be written.
	}
	for _, tt := range tests {
		got := Translate(tt.err)
		if !errors.Is(got, tt.want) {
			t.Errorf("%v became %v, want %v", tt.err, got, tt.want)
		}
		kinds := 0
		for _, k := range []error{fsm.ErrNotApplied, fsm.ErrUnknown, fsm.ErrClosed} {
			if errors.Is(got, k) {
				kinds++
			}
		}
		if want := 1; tt.err != nil && kinds != want {
			t.Errorf("%v is %d of the three", got, kinds)
		}
		// The error keeps its meaning when it is sent to another node.
		if back := codeOf(got).err(); !errors.Is(back, tt.want) {
			t.Errorf("%v arrives as %v", got, back)
		}
	}
	if codeOf(fsm.ErrNoLeader).err() != fsm.ErrNoLeader {
		t.Error("a follower cannot tell that it may offer the command again")
	}
	for _, refused := range []error{ErrBusy, ErrDiskFull, ErrClocks, ErrCritical, errCancelled} {
		if back := codeOf(refused).err(); !errors.Is(back, fsm.ErrNotApplied) || back == fsm.ErrNoLeader || back != refused && refused != errCancelled {
			t.Errorf("%v arrives as %v", refused, back)
		}
	}
}
