package sim

import "testing"

func TestTheFailoverStepFailsWithoutAQuorum(t *testing.T) {
	s := mustParse(t, "cluster -voters 3 -producers 0 -consumers 0\nkill leader\nkill follower\nwait 1s\nfailover 10s")
	if r := execute(t, s); r.Rule != string(ruleFailover) {
		t.Errorf("the run broke the rule %q, want %q", r.Rule, ruleFailover)
	}
}
