package fsm_test

import (
	"errors"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// TestRules compares two clusters on the same log version. One upgrades to that version, and the other is
// bootstrapped with it.
func TestRules(t *testing.T) {
	settingsOf := func(r fsm.Result) fsm.Settings { return r.Queue.Settings }
	wide := fsm.Patch{Set: fsm.FieldLeaseTimeout, To: fsm.Settings{LeaseTimeoutSeconds: 43_201}}
	old := fsm.Settings{LeaseTimeoutSeconds: 30, MaxRetries: 5, RetentionSeconds: 345_600}

	r := newRig(t)
	if got := settingsOf(r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "a"})); got != old {
		t.Errorf("defaults before any version was adopted: %+v", got)
	}
	r.want(fsm.CodeInvalidCommand, fsm.Command{Op: fsm.OpUpdateQueue, Queue: "a", Patch: wide})
	r.ok(fsm.AdoptRules(fsm.WideSettings, false))
	r.ok(fsm.Command{Op: fsm.OpUpdateQueue, Queue: "a", Patch: wide})
	if got := settingsOf(r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "b"})); got != old {
		t.Errorf("defaults of a cluster that was upgraded: %+v", got)
	}
	r.ok(fsm.AdoptRules(fsm.WideSettings, true))
	if got := settingsOf(r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "c"})); got != old {
		t.Errorf("defaults after the version was adopted twice: %+v", got)
	}

	r = newRig(t)
	r.ok(fsm.AdoptRules(fsm.WideSettings, true))
	bootstrapped := fsm.Settings{LeaseTimeoutSeconds: 300, MaxRetries: 10, RetentionSeconds: 345_600}
	if got := settingsOf(r.ok(fsm.Command{Op: fsm.OpCreateQueue, Queue: "a"})); got != bootstrapped {
		t.Errorf("defaults of a cluster that was founded with the version: %+v", got)
	}
}

// Commands from a later version must give a LaterError, so that they are never mistaken for corrupt data.
func TestLaterBatch(t *testing.T) {
	for name, c := range map[string][]byte{
		"a command":       {1, byte(fsm.LastOp) + 1},
		"rules to adopt":  {1, byte(fsm.OpAdoptRules), byte(fsm.LastVersion) + 1, 0},
		"among the known": {2, byte(fsm.OpAdoptRules), byte(fsm.LastVersion), 0, 255},
	} {
		_, err := decodeCommands(c)
		if _, ok := errors.AsType[fsm.LaterError](err); !ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}
