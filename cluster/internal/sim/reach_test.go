package sim

import (
	"slices"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

func TestUnreachedNamesWhatARunHasMissed(t *testing.T) {
	var r reach
	r.command(&fsm.Command{Op: fsm.OpSend, Priority: 1})
	r.result(fsm.CodeCatchingUp)
	reached := map[string]bool{}
	for _, name := range r.names() {
		reached[name] = true
	}
	missed, err := Unreached("../../../fsm", reached)
	for name, want := range map[string]bool{
		"OpSend": false, "Command.Priority": false, "CodeCatchingUp": false, "Command.Since": false,
		"OpAckMany": true, "Command.Permit": true, "CodeStalePermit": true, finalProbe: true,
	} {
		if slices.Contains(missed, name) != want {
			t.Errorf("%s is missed: %t (error: %v)", name, !want, err)
		}
	}
}
