package fsm_test

import (
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// The machine's revision counts changes to documents, such as channels and API keys. If the old cluster
// never stored a document, a restore must leave the revision at 0. Any other value needs a newer snapshot
// format than the state had.
func TestSuccessionWithoutDocuments(t *testing.T) {
	r := newRig(t)
	r.m.Succeed("new", fsm.Secret{8})
	if got := r.m.Revision(); got != 0 {
		t.Errorf("revision %d", got)
	}
}

// A cluster that is restored from a backup keeps the messages and deduplication keys. It accepts no token
// (a lease or a message handle) that the old cluster issued.
func TestSuccession(t *testing.T) {
	r := newRig(t)
	r.create("q", func(s *fsm.Settings) { s.DedupWindowSeconds, s.LeaseTimeoutSeconds = 10, 0 })
	r.create("drained", nil)
	first := r.ok(keyedSend("q", "k"))
	r.ok(keyedSend("q", "other"))
	r.ok(withLease(fsm.OpFail, r.ok(recv("q"))))
	lease := r.ok(recv("q")) // This lease never expires.
	old, _ := r.m.Sealer()
	uid := r.m.Image().Read(fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}).Queues[0].UID
	if got := r.states("q"); got != "1:failed/0 2:pending/0 " {
		t.Fatalf("states before: %s", got)
	}

	connector := fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ConnectorDocument, Name: "store", Payload: "{}"}
	put := r.ok(connector)

	r.m.Succeed("new", fsm.Secret{8})
	now, ok := r.m.Sealer()
	token := withLease(fsm.OpAck, lease).Token
	if _, err := now.Open(fsm.Lease, old.Seal(token)); !ok || err == nil || r.m.ClusterID() != "new" {
		t.Errorf("a token of the old cluster opens: %v, in cluster %q", err, r.m.ClusterID())
	}
	if got := r.states("q"); got != "1:failed/0 2:visible/0 " {
		t.Errorf("states after: %s", got)
	}
	r.want(fsm.CodeStaleToken, fsm.Command{Op: fsm.OpAck, Token: token})
	if got := r.want(fsm.CodeDuplicate, keyedSend("q", "k")); got.ID != first.ID {
		t.Errorf("the key is remembered for %v, was for %v", got.ID, first.ID)
	}
	if got := r.ok(keyedSend("q", "later")); got.ID.Message < 1_000_000_003 || got.ID.Message%1_000_000_000 != 3 {
		t.Errorf("the next message has the id %v", got.ID)
	}
	r.create("made-since", nil)
	if got := r.ok(send("made-since", "x")); got.ID.Queue < 1_000_000_003 || got.ID.Queue%1_000_000_000 != 3 || got.ID.Message != 1 {
		t.Errorf("the first message of the next queue has the id %v", got.ID)
	}
	image := r.m.Image()
	if got := image.Read(fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}).Queues[0].UID; got == uid {
		t.Error("the queue has its old uid")
	}
	if got := r.ok(connector).Version; got < put.Version+1_000_000_001 || (got-put.Version)%1_000_000_000 != 1 {
		t.Errorf("the next version is %d, was %d", got, put.Version)
	}
	// The new cluster's machine can be saved and restored like any other.
	image = r.m.Image()
	b := fsm.NewBuilder(image.Header())
	fill(t, b, image)
	m, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	query := fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "q"}
	if one, two := m.Image().Read(query).Queues[0].UID, image.Read(query).Queues[0].UID; one != two {
		t.Errorf("uid %s, saved as %s", two, one)
	}
}

// A backup can be restored twice, and the two clusters must not issue the same ids.
func TestTwoSuccessorsGiveDifferentNumbers(t *testing.T) {
	first := func(cluster string) fsm.MessageID {
		r := newRig(t)
		r.m.Succeed(cluster, fsm.Secret{8})
		r.create("q", nil)
		return r.ok(send("q", "x")).ID
	}
	if one, two := first("cluster-1"), first("cluster-2"); one == two {
		t.Errorf("both give out %v", one)
	}
}

// A restore skips a range of message ids. A lookup must not report an id in that range as "gone", meaning
// consumed or removed. The old cluster may have issued the id for a message that the backup lacks.
func TestIDsInAGapAreNotReportedAsGone(t *testing.T) {
	r := newDeliveryRig(t, nil)
	var acked []fsm.MessageID
	for _, cluster := range []string{"second", "third", "fourth"} {
		acked = append(acked, r.ok(send("q", "x")).ID)
		r.ok(withLease(fsm.OpAck, r.ok(recv("q"))))
		r.m.Succeed(cluster, fsm.Secret{8})
	}
	for _, id := range acked {
		for number, gone := range map[uint64]bool{id.Message - 1: false, id.Message: true, id.Message + 1: false} {
			query := fsm.Query{Kind: fsm.QueryFind, Spool: fsm.DefaultSpool, Message: fsm.MessageID{Queue: id.Queue, Message: number}}
			if found := r.m.Read(r.nowMs, query).Found; (len(found) == 1) != gone {
				t.Errorf("message %d: found %+v", number, found)
			}
		}
	}
}

func TestStableIDsDifferBetweenClustersAndSurviveARestore(t *testing.T) {
	first := func(secret fsm.Secret, restore bool) fsm.StableID {
		r := &rig{t: t, m: fsm.New(), nowMs: startMs}
		r.ok(fsm.Command{Op: fsm.OpInit, ClusterID: "c", Secret: secret})
		r.ok(fsm.AdoptRules(fsm.LastVersion, true))
		r.create("q", nil)
		if r.ok(send("q", "x")); restore {
			r.m.Succeed("next", fsm.Secret{9})
		}
		return r.ok(recvMany("q", 1)).Deliveries[0].StableID
	}
	if id, other, restored := first(fsm.Secret{1}, false), first(fsm.Secret{2}, false), first(fsm.Secret{1}, true); id == other || id != restored {
		t.Errorf("the id is %v, in another cluster %v, and after a restore %v", id, other, restored)
	}
}
