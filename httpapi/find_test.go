package httpapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/batch"
)

func TestAMessageKeepsItsStableID(t *testing.T) {
	s, b := newDeliveryServer(t, "")
	wantStatus(t, do(s, "POST", testQueue+"/send", "x"), 201)
	first := do(s, "POST", testQueue+"/recv", "").Header()
	stable, id := first.Get(headerStableID), first.Get(headerMessageID)
	if len(stable) != 36 || first.Get(headerFirstID) != "" {
		t.Fatalf("the first delivery has %v", first)
	}
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, first.Get(headerLease)), 204)
	deadLetter(t, s, b)

	listed := listedMessages(t, s, deadQueue)[0]
	if listed.StableID != stable || listed.FirstID != id || listed.FirstCreatedAt != first.Get(headerCreatedAt) {
		t.Errorf("the listing has %+v", listed)
	}
	inspected := do(s, "POST", spoolURL+"/inspect", "", headerHandle, listed.Handle).Header()
	received := do(s, "POST", deadQueue+"/recv?receiveKey=k", "").Header()
	for _, h := range []map[string][]string{inspected, received} {
		if h[headerStableID][0] != stable || h[headerFirstID][0] != id {
			t.Errorf("the dead letter has %v", h)
		}
	}
	repeat := deadQueue + "/recv-batch?max=1&receiveKey=k"
	if body := do(s, "POST", repeat, "").Body.String(); !strings.Contains(body, `"stableId":"`+stable+`","firstId":"`+id+`"`) {
		t.Errorf("the batch is %s", body)
	}
	const released = batch.BinaryType + ";metadata=1;routing=1"
	without, with := do(s, "POST", repeat, "", "Accept", released).Body.Len(), do(s, "POST", repeat, "", "Accept", released+";stable=1").Body.Len()
	if uuid, firstID, time := 16, 2, 6; with-without != uuid+firstID+time {
		t.Errorf("a binary batch has %d bytes, and %d with the ids", without, with)
	}
}

func TestATrailFollowsAMessage(t *testing.T) {
	s, b := newDeliveryServer(t, `{"dedupWindowSeconds":60}`)
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, leaseOne(t, s, headerDedupString, "order-1")), 204)
	deadLetter(t, s, b)
	items := decode[searchJSON](t, do(s, "GET", spoolURL+"/trail", "", headerDedupString, "order-1")).Items
	if len(items) != 2 || items[0].State != "gone" || items[1].State != "visible" {
		t.Fatalf("%+v", items)
	}
	if m := items[0]; m.Ended != "dead-lettered" || m.EndedBetween != (periodJSON{testNow, testNow}) || m.MovedTo != (placeJSON{"dead", items[1].ID}) {
		t.Errorf("%+v", m)
	}
	byStableID := spoolURL + "/trail?id=" + items[0].StableID
	if stored := decode[searchJSON](t, do(s, "GET", byStableID, "")).Items; len(stored) != 1 || stored[0].Queue != "dead" {
		t.Errorf("by stable id: %+v", stored)
	}
	b.apply(fsm.Command{Op: fsm.OpCreateSpool, Spool: "other"})
	if foreign := decode[searchJSON](t, do(s, "GET", strings.Replace(byStableID, "default", "other", 1), "")).Items; len(foreign) > 0 {
		t.Errorf("another spool sees %+v", foreign)
	}
	wantStatus(t, do(s, "POST", spoolURL+"/ack", "", headerLease, do(s, "POST", deadQueue+"/recv", "").Header().Get(headerLease)), 204)
	if done := decode[searchJSON](t, do(s, "GET", byStableID, "")).Items; len(done) != 2 || done[1].Ended != "acked" {
		t.Errorf("after the ack: %+v", done)
	}
}

func TestTheTrailOfAPublish(t *testing.T) {
	s, _ := newDeliveryServer(t, "")
	wantStatus(t, do(s, "PUT", testTopic, `{"dedupWindowSeconds":60}`), 201)
	wantStatus(t, do(s, "PUT", testTopic+"/subscriptions/orders", "{}"), 201)
	id := do(s, "POST", testTopic+"/publish", "x", headerDedupString, "k").Header().Get(headerMessageID)
	byKey := func() searchJSON {
		return decode[searchJSON](t, do(s, "GET", spoolURL+"/trail", "", headerDedupString, "k"))
	}
	for _, got := range []searchJSON{byKey(), decode[searchJSON](t, do(s, "GET", spoolURL+"/trail?id="+id, ""))} {
		if len(got.Publishes) != 1 || len(got.Items) != 1 || got.Items[0].PublishID != id {
			t.Errorf("%+v", got)
		}
	}
	wantStatus(t, do(s, "POST", spoolURL+"/ack", "", headerLease, recv(t, s).lease), 204)
	if got := byKey(); len(got.Items) > 0 || got.Publishes[0].ID != id || !got.OtherCopiesAcked || got.LostCopies != nil {
		t.Errorf("after the ack: %+v", got)
	}
	id = do(s, "POST", testTopic+"/publish", "x").Header().Get(headerMessageID)
	wantStatus(t, do(s, "POST", spoolURL+"/discard", "", headerLease, recv(t, s).lease), 204)
	if got := decode[searchJSON](t, do(s, "GET", spoolURL+"/trail?id="+id, "")); len(got.Items) > 0 || len(got.LostCopies) != 1 || got.LostCopies[0].Ended != "discarded" {
		t.Errorf("after a discard: %+v", got)
	}
}

// Programs act on every result of a search, so it must list no other messages than those it was asked for.
func TestFindFollowsNoMoveAndNoPublish(t *testing.T) {
	s, b := newDeliveryServer(t, `{"dedupWindowSeconds":60}`)
	wantStatus(t, do(s, "POST", spoolURL+"/fail", "", headerLease, leaseOne(t, s, headerDedupString, "k")), 204)
	deadLetter(t, s, b)
	letter := listedMessages(t, s, deadQueue)[0]
	wantStatus(t, do(s, "PUT", testTopic, `{"dedupWindowSeconds":60}`), 201)
	wantStatus(t, do(s, "PUT", testTopic+"/subscriptions/orders", "{}"), 201)
	publishID := do(s, "POST", testTopic+"/publish", "x", headerDedupString, "k").Header().Get(headerMessageID)

	finds := func(query string, want []string, h ...string) {
		t.Helper()
		w := do(s, "GET", spoolURL+"/messages?handle=true"+query, "", h...)
		wantStatus(t, w, 200)
		found := decode[searchJSON](t, w)
		var got []string
		for _, m := range found.Items {
			got = append(got, m.Queue+" "+m.State)
		}
		if !slices.Equal(got, want) || found.Publishes != nil {
			t.Errorf("%q %q finds %q and %+v, want %q", query, h, got, found.Publishes, want)
		}
	}
	finds("", []string{"orders gone"}, headerDedupString, "k")
	finds("&id="+letter.FirstID, []string{"orders gone"})
	finds("&id="+letter.StableID, []string{"dead visible"})
	finds("&id="+publishID, nil)
	wantStatus(t, do(s, "POST", spoolURL+"/discard", "", headerHandle, letter.Handle), 204)
	finds("&id="+letter.StableID, []string{"orders gone"})
}
