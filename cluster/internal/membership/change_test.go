package membership

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/member"
)

func TestNextChange(t *testing.T) {
	voter := func(id member.ID) memberView { return memberView{id: id, voter: true, alive: true} }
	dead := func(id member.ID) memberView { return memberView{id: id, voter: true, gone: true} }
	silent := func(id member.ID) memberView { return memberView{id: id, voter: true} }
	fresh := func(id member.ID) memberView { return memberView{id: id, joining: true, alive: true} }
	behind := func(id member.ID) memberView { return memberView{id: id, alive: true} }
	level := func(id member.ID) memberView { return memberView{id: id, alive: true, caughtUp: true} }
	lost := func(id member.ID) memberView { return memberView{id: id, gone: true} }
	off := func(m memberView) memberView { m.clockOff = true; return m }
	heir := func(m memberView) memberView { m.heir = true; return m }
	for _, tt := range []struct {
		name    string
		servers []memberView
		want    Change
	}{
		{"nothing to do", []memberView{voter("a/1"), voter("b/1"), dead("c/1")}, Change{}},
		{"a new node asks", []memberView{voter("a/1"), voter("b/1"), fresh("d/1")}, Change{ChangeAdd, "d/1"}},
		{"a new node lags", []memberView{voter("a/1"), voter("b/1"), behind("d/1")}, Change{}},
		{"a new node keeps up", []memberView{voter("a/1"), voter("b/1"), level("d/1")}, Change{ChangePromote, "d/1"}},
		{"a new node went away again", []memberView{voter("a/1"), voter("b/1"), lost("d/1")}, Change{}},

		{"a wiped node asks", []memberView{voter("a/1"), voter("b/1"), dead("c/1"), fresh("c/2")}, Change{ChangeAdd, "c/2"}},
		{"a wiped node lags", []memberView{voter("a/1"), voter("b/1"), dead("c/1"), behind("c/2")}, Change{}},
		{"a wiped node keeps up", []memberView{voter("a/1"), voter("b/1"), dead("c/1"), level("c/2")}, Change{ChangeRemove, "c/1"}},
		{"its old self is removed", []memberView{voter("a/1"), voter("b/1"), level("c/2")}, Change{ChangePromote, "c/2"}},
		{"wiped twice", []memberView{voter("a/1"), voter("b/1"), dead("c/1"), lost("c/2"), fresh("c/3")}, Change{ChangeRemove, "c/2"}},

		{"a wrong clock asks", []memberView{voter("a/1"), off(fresh("b/1"))}, Change{ChangeAdd, "b/1"}},
		{"a wrong clock keeps up", []memberView{voter("a/1"), voter("b/1"), off(level("c/1"))}, Change{}},
		{"it holds up no other", []memberView{voter("a/1"), off(level("b/1")), level("c/1")}, Change{ChangePromote, "c/1"}},
		{"it would replace a voter", []memberView{voter("a/1"), voter("b/1"), dead("c/1"), off(level("c/2"))}, Change{ChangeRemove, "c/1"}},
		{"it has replaced a voter", []memberView{voter("a/1"), voter("b/1"), heir(off(level("c/2")))}, Change{ChangePromote, "c/2"}},
		{"it would complete a quorum of such clocks", []memberView{voter("a/1"), off(voter("b/1")), dead("c/1"), off(level("c/2"))}, Change{}},

		{"its namesake lives", []memberView{voter("a/1"), voter("b/1"), voter("c/1"), fresh("c/2")}, Change{}},
		{"its namesake is silent", []memberView{voter("a/1"), voter("b/1"), silent("c/1"), fresh("c/2")}, Change{}},
		{"its namesake came back", []memberView{voter("a/1"), voter("b/1"), voter("c/1"), level("c/2")}, Change{}},
		{"its namesake leads", []memberView{voter("a/1"), level("a/2")}, Change{}},
		{"two of a name ask", []memberView{voter("a/1"), behind("b/1"), fresh("b/2")}, Change{}},

		{"too few would be left", []memberView{voter("a/1"), silent("b/1"), dead("c/1"), level("c/2")}, Change{}},
		{"enough are left of five", []memberView{voter("a/1"), voter("b/1"), voter("c/1"), dead("d/1"), dead("e/1"), level("e/2")}, Change{ChangeRemove, "e/1"}},
		{"too few are left of five", []memberView{voter("a/1"), voter("b/1"), silent("c/1"), silent("d/1"), dead("e/1"), level("e/2")}, Change{}},
		{"one is in the way, the other is not", []memberView{voter("a/1"), voter("b/1"), fresh("b/2"), fresh("d/1")}, Change{ChangeAdd, "d/1"}},
	} {
		if got := nextChange(tt.servers); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestRemovalRefusal(t *testing.T) {
	voter := func(id member.ID) memberView { return memberView{id: id, voter: true, alive: true} }
	dead := func(id member.ID) memberView { return memberView{id: id, voter: true, gone: true} }
	silent := func(id member.ID) memberView { return memberView{id: id, voter: true} }
	behind := func(id member.ID) memberView { return memberView{id: id, voter: true, alive: true, behind: true} }
	fresh := func(id member.ID) memberView { return memberView{id: id, alive: true} }
	for _, tt := range []struct {
		name    string
		servers []memberView
		id      member.ID
		want    Reason
	}{
		{"one of three", []memberView{voter("a/1"), voter("b/1"), voter("c/1")}, "c/1", ""},
		{"the dead one of three", []memberView{voter("a/1"), voter("b/1"), dead("c/1")}, "c/1", ""},
		{"a living one beside a dead one", []memberView{voter("a/1"), voter("b/1"), dead("c/1")}, "b/1", RefusedNoMajority},
		{"a living one beside a silent one", []memberView{voter("a/1"), voter("b/1"), silent("c/1")}, "b/1", RefusedNoMajority},
		{"a living one beside one that catches up", []memberView{voter("a/1"), voter("b/1"), behind("c/1")}, "b/1", RefusedNoMajority},
		{"one that catches up", []memberView{voter("a/1"), voter("b/1"), behind("c/1")}, "c/1", ""},
		{"one of two", []memberView{voter("a/1"), voter("b/1")}, "a/1", ""},
		{"the living one of two", []memberView{voter("a/1"), dead("b/1")}, "a/1", RefusedNoMajority},
		{"the dead one of two", []memberView{voter("a/1"), dead("b/1")}, "b/1", ""},
		{"the last one", []memberView{voter("a/1")}, "a/1", RefusedLastVoter},
		{"the last one beside one without a vote", []memberView{voter("a/1"), fresh("b/1")}, "a/1", RefusedLastVoter},
		{"one without a vote", []memberView{voter("a/1"), dead("b/1"), fresh("c/1")}, "c/1", ""},
		{"one of five, two dead", []memberView{voter("a/1"), voter("b/1"), voter("c/1"), dead("d/1"), dead("e/1")}, "c/1", RefusedNoMajority},
		{"a dead one of five", []memberView{voter("a/1"), voter("b/1"), voter("c/1"), dead("d/1"), dead("e/1")}, "d/1", ""},
		{"one of four", []memberView{voter("a/1"), voter("b/1"), voter("c/1"), dead("d/1")}, "c/1", ""},
	} {
		r := removalRefusal(tt.servers, tt.id)
		switch {
		case (r == nil) != (tt.want == ""):
			t.Errorf("%s: %v", tt.name, r)
		case r != nil && (r.Reason != tt.want || r.Node != tt.id.Node() || !strings.HasSuffix(r.Text, ".")):
			t.Errorf("%s: %+v", tt.name, r)
		}
	}
}

func TestTransferRefusal(t *testing.T) {
	servers := []memberView{{id: "a/1", voter: true, alive: true, behind: true}}
	for to, want := range map[member.ID]Reason{"a/1": RefusedBehind, "b/1": RefusedNotFound} {
		if r := transferRefusal(servers, to); r == nil || r.Reason != want {
			t.Errorf("a transfer to %s is refused with %+v, want %s", to, r, want)
		}
	}
}
