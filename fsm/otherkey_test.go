package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// otherKeyCommands returns the commands that log version [fsm.OtherKeys] added.
func otherKeyCommands() []namedCommand {
	return []namedCommand{{"send with a second key", sendWithKeys("wide", "stored", "looked up")}}
}

func sendWithKeys(queue, key, other string) fsm.Command {
	c := keyedSend(queue, key)
	c.OtherKey = fsm.FingerprintOf(other)
	return c
}

func TestASecondKeyIsLookedUpButNotStored(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.OtherKeys, false))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 60 })

	first := r.ok(sendWithKeys("q", "a", "shared"))
	r.ok(sendWithKeys("q", "b", "shared"))
	if got := r.want(fsm.CodeDuplicate, sendWithKeys("q", "shared", "a")); got.ID != first.ID {
		t.Errorf("the duplicate names %v, want %v", got.ID, first.ID)
	}
	r.pass(60)
	r.ok(sendWithKeys("q", "shared", "a"))
}
