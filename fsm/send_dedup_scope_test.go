package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// keyScopeCommands returns the commands that log version [fsm.KeyScopes] added.
func keyScopeCommands() []namedCommand {
	c := keyedSend("wide", "stored")
	c.Scope = &fsm.KeyScope{OtherKey: aKey(), Unmarked: true, Revision: 300}
	return []namedCommand{{"send with a key scope", c}}
}

func TestTheOtherKeyMatchesOnlyItsOwnGroup(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.KeyScopes, false))
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds = 60 })
	scoped := func(group, key, other string) fsm.Command {
		c := keyedSend("q", key)
		c.Envelope, c.Scope = envelope(group, nil), &fsm.KeyScope{OtherKey: fsm.FingerprintOf(other)}
		return c
	}
	r.ok(keyedSend("q", "unmarked"))
	first := r.ok(scoped("a", "id", "a/id"))
	r.throughSnapshot()

	r.want(fsm.CodeDuplicate, scoped("b", "id", "b/id"))
	if retry := r.want(fsm.CodeDuplicate, scoped("a", "a/id", "id")); retry.ID != first.ID {
		t.Errorf("the retry names %v, want %v", retry.ID, first.ID)
	}
	r.ok(scoped("b", "b/id", "id"))

	afterUnmarked := scoped("a", "a/unmarked", "unmarked")
	afterUnmarked.Scope.Unmarked = true
	r.want(fsm.CodeDuplicate, afterUnmarked)
	afterUnmarked.Scope.Unmarked = false
	r.ok(afterUnmarked)

	outdated := scoped("c", "id", "c/id")
	outdated.Scope.Revision = 1
	r.want(fsm.CodeVersionConflict, outdated)
	r.pass(60)
	r.ok(outdated)
}
