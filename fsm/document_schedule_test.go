package fsm_test

import (
	"reflect"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

// TestSchedulesMatchTheModel also checks that the resulting state can be rebuilt from a snapshot's records.
func TestSchedulesMatchTheModel(t *testing.T) {
	fsm.CheckProperty(t, func(rt *rapid.T) {
		m, reference, nowMs := fsm.New(), model.New(), int64(startMs)
		apply := func(c fsm.Command) {
			b := fsm.Batch{NowMs: nowMs, Commands: []fsm.Command{c}}
			got, want := m.Apply(m.AppliedIndex()+1, b)[0], reference.Apply(b)[0]
			if got.Code != want.Code || got.ID != want.ID || got.Version != want.Version || got.Quota != want.Quota || got.Max != want.Max || !reflect.DeepEqual(got.Spool, want.Spool) {
				rt.Fatalf("%s: got %+v, want %+v", show(c), got, want)
			}
			for _, kind := range []fsm.DocumentKind{fsm.ChannelDocument, fsm.ScheduleDocument} {
				for _, q := range []fsm.Query{
					{Kind: fsm.QueryDocuments, Document: kind, Limit: 10},
					{Kind: fsm.QueryDocuments, Document: kind, Limit: 10, Tenant: "a"},
					{Kind: fsm.QueryDocuments, Document: kind, Limit: 1, Tenant: "ab", After: c.Name},
					{Kind: fsm.QueryDocument, Document: kind, Name: c.Name},
				} {
					if got, want := m.Read(nowMs, q).Documents, reference.Read(q).Documents; !reflect.DeepEqual(got, want) {
						rt.Fatalf("after %s: got %+v, want %+v", show(c), got, want)
					}
				}
			}
		}
		id := fsm.ScheduleID(fsm.DefaultSpool, "s")
		apply(fsm.Command{Op: fsm.OpInit, ClusterID: "c"})
		apply(fsm.Command{Op: fsm.OpCreateQueue, Spool: fsm.DefaultSpool, Queue: "q"})
		for _, version := range []fsm.Version{fsm.Schedules - 1, fsm.Schedules} {
			apply(fsm.AdoptRules(version, false))
			apply(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ScheduleDocument, Name: id})
			apply(fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ChannelDocument, Name: "::schedule:a:channel"})
		}
		apply(fsm.AdoptRules(oneOf(rt, "rules", fsm.Schedules, fsm.WholeSpools, fsm.ManySchedules, fsm.ManySchedules), false))
		for range 30 {
			nowMs += oneOf[int64](rt, "time", 0, 999, 2000)
			c := fsm.Command{
				Op:   oneOf(rt, "op", fsm.OpMarkAndSend, fsm.OpPutDocument, fsm.OpPutDocument, fsm.OpDeleteDocument, fsm.OpCreateSpool, fsm.OpUpdateSpool, fsm.OpDeleteSpool),
				Kind: oneOf(rt, "kind", fsm.ScheduleDocument, fsm.ScheduleDocument, fsm.ChannelDocument),
				Name: oneOf(rt, "name", id, fsm.ScheduleID("other", "s"), fsm.ScheduleID("other", "t"), "0", "channel", "::schedule:a:channel"),

				Payload: oneOf(rt, "document", "", `{"tenant":"a"}`, `{"tenant":"ab"}`, `{"attributes":{"tenant":"a"}}`),
			}
			for _, d := range m.Read(nowMs, fsm.Query{Kind: fsm.QueryDocument, Document: c.Kind, Name: c.Name}).Documents {
				c.Version, c.After = oneOf(rt, "version", d.Version, d.Version, d.Version-1, 0), oneOf(rt, "after", 0, uint64(d.LastTick)+1)
			}
			switch c.Op {
			case fsm.OpMarkAndSend:
				c.Spool, c.Queue, c.Generation, c.Offset = fsm.DefaultSpool, "q", c.Version, uint64(nowMs/1000+oneOf[int64](rt, "tick", 0, -1, 1))
			case fsm.OpCreateSpool, fsm.OpUpdateSpool, fsm.OpDeleteSpool:
				c.Spool = "other"
				c.QuotaFields = fsm.FieldMaxSchedules
				c.Quotas.MaxSchedules = oneOf[uint64](rt, "quota", 0, 1, 2)
			}
			apply(c)
		}
		image := m.Image()
		b := fsm.NewBuilder(image.Header())
		fill(t, b, image)
		if rebuilt, err := b.Finish(); err != nil || rebuilt.Hash() != m.Hash() {
			rt.Fatalf("the rebuilt state differs: %v", err)
		}
	})
}

func TestTheLimitOfSchedulesFollowsTheLogVersion(t *testing.T) {
	r := newRig(t)
	stored := 0
	put := func() fsm.Command {
		return fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ScheduleDocument, Name: fsm.ScheduleID(fsm.DefaultSpool, strconv.Itoa(stored))}
	}
	for _, x := range []struct {
		version fsm.Version
		limit   int
	}{{33, 1_000}, {34, 100_000}} {
		r.ok(fsm.AdoptRules(x.version, false))
		for ; stored < x.limit; stored++ {
			r.m.Apply(r.m.AppliedIndex()+1, fsm.Batch{Commands: []fsm.Command{put()}})
		}
		if got := r.m.Apply(r.m.AppliedIndex()+1, fsm.Batch{Commands: []fsm.Command{put()}})[0]; got.Code != fsm.CodeDocumentLimit || got.Max != uint64(x.limit) {
			t.Fatalf("at version %d, one more got %+v", x.version, got)
		}
		image := r.m.Image()
		b := fsm.NewBuilder(image.Header())
		fill(t, b, image)
		if rebuilt, err := b.Finish(); err != nil || rebuilt.ScheduleCounts()[fsm.DefaultSpool] != x.limit {
			t.Fatalf("at version %d, the state was not rebuilt: %v", x.version, err)
		}
	}
}

func TestOnlyALargerMessageMakesAScheduleGrow(t *testing.T) {
	r := newRig(t)
	r.ok(fsm.AdoptRules(fsm.LastVersion, false))
	c := fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.ScheduleDocument, Name: fsm.ScheduleID(fsm.DefaultSpool, "s"), Payload: `{"payloadBase64":"AAAA"}`}
	r.ok(c)
	for text, want := range map[string]bool{
		`{"payloadBase64":"BBBB","paused":true,"owed":[1,2,3]}`: false,
		`{"payloadBase64":"AAAAAAAA"}`:                          true,
		`{"payloadBase64":"AAAA","attributes":{"a":"b"}}`:       true,
	} {
		c.Payload = text
		if got := r.m.Grows(r.nowMs, &c); got != want {
			t.Errorf("%s: Grows is %t", text, got)
		}
	}
}
