package fsm_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// permitCommands returns the commands that log version [fsm.Permits] added.
func permitCommands() []namedCommand {
	permit := fsm.PermitOf(fsm.APIKeyDocument, "nobody", 0).And(fsm.PermitOf(fsm.ChannelDocument, "nothing", 0))
	return []namedCommand{
		{"send with a permit", fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "wide", Payload: "p", Permit: permit}},
	}
}

// keyText returns the document of an API key, given the elements of its two lists.
func keyText(scopes, spools string) string {
	return fmt.Sprintf(`{"name":"\"spools\":[\"other\"]","scopes":[%s],"spools":[%s],"createdAtMs":5}`+"\n", scopes, spools)
}

func putKey(name, text string) fsm.Command {
	return fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: name, Payload: text}
}

func TestAPermitEndsWithItsDocument(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	r.create("q", nil)
	expect := func(code fsm.Code, p fsm.Permit) {
		t.Helper()
		c, before := send("q", "p"), r.m.Hash()
		c.Permit = p
		if r.want(code, c); code != fsm.CodeOK && r.m.Hash() != before {
			t.Error("the refused send changed the state")
		}
		var q fsm.Query
		if text, _ := json.Marshal(fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q", Permit: p}); json.Unmarshal(text, &q) != nil {
			t.Fatalf("%s does not decode", text)
		}
		if got := r.m.Read(r.nowMs, q).Code; got != code {
			t.Errorf("the query got code %d, want %d", got, code)
		}
	}
	absent := fsm.PermitOf(fsm.APIKeyDocument, "k", 0)
	expect(fsm.CodeOK, absent)
	first := fsm.PermitOf(fsm.APIKeyDocument, "k", r.ok(putKey("k", "1")).Version)
	expect(fsm.CodeStalePermit, absent)

	unrelated := fsm.PermitOf(fsm.APIKeyDocument, "other", r.ok(putKey("other", "1")).Version)
	expect(fsm.CodeOK, first.And(unrelated))

	second := fsm.PermitOf(fsm.APIKeyDocument, "k", r.ok(putKey("k", "2")).Version)
	expect(fsm.CodeStalePermit, unrelated.And(first))
	expect(fsm.CodeOK, second)

	r.ok(fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.APIKeyDocument, Name: "k"})
	expect(fsm.CodeStalePermit, second)
}

func TestConsecutiveCommandsShareTheirPermit(t *testing.T) {
	with, without := permitCommands()[0].c, permitCommands()[0].c
	without.Permit = fsm.Permit{}
	size := func(cs ...fsm.Command) int { return len(fsm.AppendCommands(nil, cs)) }
	if once, thrice := size(with)-size(without), size(with, with, with)-size(without, without, without); once != thrice {
		t.Errorf("one permit takes %d bytes, and three equal ones take %d", once, thrice)
	}
	checkDecoded(t, fsm.Batch{Commands: []fsm.Command{without, with, with, without, with}})
}

func TestADeletedSpoolLeavesItsKeys(t *testing.T) {
	keys := map[string]struct{ before, after string }{
		"only":    {keyText(`"send"`, `"other"`), keyText("", `"other"`)},
		"several": {keyText(`"send"`, `"a","other","b"`), keyText(`"send"`, `"a","b"`)},
		"similar": {keyText(`"send"`, `"others"`), keyText(`"send"`, `"others"`)},
		"all":     {`{"name":"other","scopes":["admin"]}`, `{"name":"other","scopes":["admin"]}`},
		"cut":     {`{"spools":["other"`, `{"spools":["other"`},
	}
	for _, version := range []fsm.Version{fsm.WholeSpools - 1, fsm.WholeSpools} {
		r := newRig(t)
		r.ok(fsm.AdoptRules(version, false))
		for name, k := range keys {
			r.ok(putKey(name, k.before))
		}
		r.ok(fsm.Command{Op: fsm.OpCreateSpool, Spool: "other"})
		r.ok(fsm.Command{Op: fsm.OpCreateTopic, Spool: "other", Topic: "news", TopicPatch: &fsm.TopicPatch{}})
		before := r.m.Hash()
		if r.want(fsm.CodeSpoolNotEmpty, fsm.Command{Op: fsm.OpDeleteSpool, Spool: "other"}); r.m.Hash() != before {
			t.Errorf("version %d: the refused deletion changed the state", version)
		}
		r.ok(fsm.Command{Op: fsm.OpDeleteTopic, Spool: "other", Topic: "news"})
		r.ok(fsm.Command{Op: fsm.OpDeleteSpool, Spool: "other"})
		for name, k := range keys {
			want := k.after
			if version < fsm.WholeSpools {
				want = k.before
			}
			if got := r.m.Read(r.nowMs, fsm.Query{Kind: fsm.QueryDocument, Document: fsm.APIKeyDocument, Name: name}).Documents[0].Document; got != want {
				t.Errorf("version %d: the key %s is %s, want %s", version, name, got, want)
			}
		}
	}
}

func TestADeletedSpoolGetsNoSchedule(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.WholeSpools, false))
	put := fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ScheduleDocument, Name: fsm.ScheduleID("other", "s")}
	r.want(fsm.CodeSpoolNotFound, put)
	r.ok(fsm.Command{Op: fsm.OpCreateSpool, Spool: "other"})
	r.ok(put)
}

func TestUnbundledCommandsKeepTheirPermit(t *testing.T) {
	one := fsm.Command{Op: fsm.OpSend, Spool: fsm.DefaultSpool, Queue: "q"}
	bundle := mustBundle(one, one)
	bundle.Permit = fsm.PermitOf(fsm.ChannelDocument, "c", 1)
	if got := (fsm.Batch{Commands: []fsm.Command{bundle}}).Unbundled().Commands; len(got) != 2 || got[1].Permit != bundle.Permit {
		t.Errorf("got %s", show(got))
	}
}
