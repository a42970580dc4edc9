package fsm_test

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"

	"pgregory.net/rapid"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/fsm/model"
)

func show(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return zeroField.ReplaceAllString(string(b), "")
}

// zeroField matches JSON fields with a zero value, which would only clutter a failure message.
var zeroField = regexp.MustCompile(`"\w+":(0|false|null|""|\[0(,0)*\]),`)

// listings returns queries that together list the whole state. It also includes the given query, which
// asks for a single page.
func listings(page fsm.Query) []fsm.Query {
	queries := []fsm.Query{
		{Kind: fsm.QueryQueues, Spool: fsm.DefaultSpool, Limit: 1000},
		{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1000},
		{Kind: fsm.QueryStats, Spool: "other", Limit: 1000},
		{Kind: fsm.QueryMessages, Spool: "other", Queue: "a", Limit: 1000},
		{Kind: fsm.QuerySpool, Spool: "other"},
		{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool},
		{Kind: fsm.QuerySpools, Limit: 1000},
		{Kind: fsm.QuerySpools, Limit: 1, Match: "t"},
		{Kind: fsm.QuerySpools, Limit: 1, After: "default"},
		page,
	}
	for _, queue := range append([]string{"missing"}, queueNames...) {
		queries = append(queries, fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 1000})
		queries = append(queries, reasonQueries(queue)...)
	}
	return slices.Concat(queries, documentListings(), topicListings(), tenantListings())
}

// lightQueries returns queries that can run directly on the machine, without an [fsm.Image] of it. They
// read every queue, and inspect each queue's first messages with both valid and invalid handles.
func lightQueries(m *model.Model) []fsm.Query {
	queries := []fsm.Query{
		{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: "missing"},
		{Kind: fsm.QueryQueue, Spool: "other", Queue: "a"},
	}
	for _, queue := range queueNames {
		queries = append(queries, fsm.Query{Kind: fsm.QueryQueue, Spool: fsm.DefaultSpool, Queue: queue},
			fsm.Query{Kind: fsm.QueryJobs, Spool: fsm.DefaultSpool, Queue: queue})
		first := fsm.Query{Kind: fsm.QueryMessages, Spool: fsm.DefaultSpool, Queue: queue, Limit: 10}
		for _, item := range m.Read(first).Messages {
			handle := fsm.Token{Sort: fsm.Handle, Queue: item.ID.Queue, Message: item.ID.Message, Moves: item.Moves}
			stale, lease := handle, handle
			stale.Moves++
			lease.Sort = fsm.Lease
			for _, token := range []fsm.Token{handle, stale, lease} {
				queries = append(queries, fsm.Query{Kind: fsm.QueryInspect, Spool: fsm.DefaultSpool, Token: token})
			}
		}
	}
	return slices.Concat(queries, documentQueries(), topicQueries(), searchesByID())
}

// modelReads holds a model's answers to some queries, so that the model computes them once for all machines.
type modelReads struct {
	nowMs   int64
	queries []fsm.Query
	answers []fsm.QueryResult
}

func readModel(m *model.Model, queries []fsm.Query) modelReads {
	reads := modelReads{m.NowMs(), queries, make([]fsm.QueryResult, len(queries))}
	for i, q := range queries {
		reads.answers[i] = m.Read(q)
	}
	return reads
}

func compareReads(t *rapid.T, name string, want modelReads, read func(fsm.Query) fsm.QueryResult) {
	if difference := readsDiffer(want, read); difference != "" {
		t.Fatalf("%s at %d ms: %s", name, want.nowMs, difference)
	}
}

// readsDiffer describes the first answer that differs from the model's, or returns "".
func readsDiffer(want modelReads, read func(fsm.Query) fsm.QueryResult) string {
	var got fsm.QueryResult
	for i, q := range want.queries {
		got = read(q)
		if err := got.Load(); err != nil {
			return err.Error()
		}
		got.AppliedIndex = 0
		if !sameQueryResult(&got, &want.answers[i]) {
			return fmt.Sprintf("%s\n%s", show(q), contrast(got, want.answers[i]))
		}
	}
	return ""
}

// sameQueryResult is a faster reflect.DeepEqual for answers, in which most fields are zero.
func sameQueryResult(got, want *fsm.QueryResult) bool {
	a, b := reflect.ValueOf(got).Elem(), reflect.ValueOf(want).Elem()
	for i := range a.NumField() {
		x, y := a.Field(i), b.Field(i)
		if x.IsZero() && y.IsZero() {
			continue
		}
		if !x.CanInterface() || !reflect.DeepEqual(x.Interface(), y.Interface()) {
			return reflect.DeepEqual(got, want)
		}
	}
	return true
}

// page generates a random query for one page of a listing, with random filters.
func page(t *rapid.T) fsm.Query {
	q := fsm.Query{
		Kind:  oneOf(t, "listing", fsm.QueryQueues, fsm.QueryStats, fsm.QueryMessages),
		Spool: fsm.DefaultSpool,
		Limit: rapid.IntRange(1, 3).Draw(t, "limit"),
	}
	if q.Kind == fsm.QueryMessages {
		q.Queue = oneOf(t, "queue", queueNames...)
		q.State = fsm.MessageState(rapid.IntRange(0, 5).Draw(t, "state"))
		q.Group = oneOf(t, "group", "", "g", "h")
		q.Tenant = oneOf(t, "tenant", "", "", "x")
		q.AfterMessage = oneOf[uint64](t, "after", 0, 1, 2, 3, 4, math.MaxUint64)
		return q
	}
	q.Match = oneOf(t, "match", "", "", "[ab]", "^c:", "nothing")
	q.After = oneOf(t, "after", "", "", "a", "aa", "b", "z")
	q.Names = oneOf(t, "names", nil, nil, []string{"a"}, []string{"b", "missing", "c:1", "b"})
	return q
}

// compareLightReads compares the live machine's reads with the model's, as of now and of a
// later time.
func compareLightReads(t *rapid.T, s *subject, now, later modelReads) {
	before := s.m.Hash()
	compareReads(t, s.name, now, func(q fsm.Query) fsm.QueryResult { return s.m.Read(now.nowMs, q) })
	compareReads(t, s.name+", read as of later", later, func(q fsm.Query) fsm.QueryResult { return s.m.Read(later.nowMs, q) })
	if s.m.Hash() != before {
		t.Fatalf("%s: reading changed the hash", s.name)
	}
}

// receives describes what receives from a queue would return now.
type receives struct {
	first    fsm.Code
	received int     // how many receives succeed in a row, up to a limit
	grouped  bool    // the queue has groups
	limited  bool    // the queue limits the leases per tenant
	laterMs  []int64 // if first is CodeEmpty, the later deadlines at which a receive returns another code
}

func receivesFrom(m *model.Model, queue string) receives {
	receive := func(m *model.Model) fsm.Code {
		return m.Apply(fsm.Batch{Commands: []fsm.Command{{Op: fsm.OpReceive, Spool: fsm.DefaultSpool, Queue: queue}}})[0].Code
	}
	now := m.At(m.NowMs())
	r := receives{first: receive(now)}
	for _, q := range m.Read(fsm.Query{Kind: fsm.QueryQueues, Spool: fsm.DefaultSpool, Names: []string{queue}, Limit: 1}).Queues {
		r.grouped, r.limited = q.Stats.Groups > 0, q.Settings.TenantConcurrency > 0
	}
	for code := r.first; code == fsm.CodeOK && r.received < 50; code = receive(now) {
		r.received++
	}
	if r.first == fsm.CodeEmpty {
		for _, ms := range dueTimes(m) {
			if receive(m.At(ms)) != fsm.CodeEmpty {
				r.laterMs = append(r.laterMs, ms)
			}
		}
	}
	return r
}

// checkReceivable compares a machine's predictions with receives on the model. If an expiry is
// overdue, the machine may predict too many messages or too early a time. It must never predict
// too few.
func checkReceivable(t *rapid.T, s *subject, queue string, nowMs int64, want receives) {
	got := s.m.Receivable(fsm.DefaultSpool, queue, nowMs)
	if got.Code != want.first && (got.Code != fsm.CodeOK || want.first != fsm.CodeEmpty) {
		t.Fatalf("%s at %d ms: a receive from %q gives %d; Receivable says %+v", s.name, nowMs, queue, want.first, got)
	}
	// If the queue limits the leases per tenant, the machine's prediction may be lower than the true number. A
	// prediction of one receive is enough, because the leader uses it to wake long polls, and each woken poll
	// then causes the next to be woken.
	if want.limited {
		want.received = min(want.received, 1)
	}
	// If the first message of a group has expired but has not been removed yet, the machine does not detect
	// that the group's next message is ready. Its prediction may then be too low. That is acceptable if it
	// predicts at least one receive, because the first receive removes all such expired messages.
	dueMs, due := s.m.NextDueMs()
	if hidden := due && dueMs <= nowMs && want.grouped && got.Visible > 0; got.Visible < want.received && !hidden {
		t.Fatalf("%s at %d ms: %q has %d to receive; Receivable says %+v", s.name, nowMs, queue, want.received, got)
	}
	if got.Code == fsm.CodeEmpty && len(want.laterMs) > 0 && (got.WakeAtMs == 0 || got.WakeAtMs > want.laterMs[0]) {
		t.Fatalf("%s at %d ms: a receive from %q gives another answer at %d ms; Receivable says %+v", s.name, nowMs, queue, want.laterMs[0], got)
	}
}

// checkNextDue checks that the passing of time alone changes nothing before NextDueMs, except that delayed
// messages become visible.
func checkNextDue(t *rapid.T, s *subject, m *model.Model) {
	dueMs, ok := s.m.NextDueMs()
	if ok && dueMs <= m.NowMs() {
		return // A settings change in the last batch made an expiry overdue.
	}
	state := func(m *model.Model) (totals fsm.Totals, settled [4]uint64) {
		a := m.Read(fsm.Query{Kind: fsm.QueryStats, Spool: fsm.DefaultSpool, Limit: 1})
		return a.Sum.Totals, [4]uint64{a.QueueCount, a.Sum.Delayed + a.Sum.Visible, a.Sum.Pending, a.Sum.DedupKeys}
	}
	totals, counts := state(m)
	for _, ms := range append(dueTimes(m), dueMs-1) {
		if ok && ms >= dueMs {
			continue
		}
		laterTotals, laterCounts := state(m.At(ms))
		if laterTotals != totals || laterCounts != counts || !slices.Equal(claimStats(m), claimStats(m.At(ms))) {
			t.Fatalf("%s at %d ms: something changes by %d ms; NextDueMs says %d, %v", s.name, m.NowMs(), ms, dueMs, ok)
		}
	}
}

// contrast prints two unequal values, after a line that names the first field in which they differ.
func contrast(got, want any) string {
	return fmt.Sprintf("%s\ngot  %s\nwant %s", firstDifference(reflect.ValueOf(got), reflect.ValueOf(want)), show(got), show(want))
}

// firstDifference returns a text such as ".Topics.DedupKeys is 1, not 0".
func firstDifference(got, want reflect.Value) string {
	differ := func(a, b reflect.Value) bool {
		return a.CanInterface() && !reflect.DeepEqual(a.Interface(), b.Interface())
	}
	switch got, want = reflect.Indirect(got), reflect.Indirect(want); {
	case got.Kind() != want.Kind():
		return " is nil in only one"
	case got.Kind() == reflect.Struct:
		for i := range got.NumField() {
			if differ(got.Field(i), want.Field(i)) {
				return "." + got.Type().Field(i).Name + firstDifference(got.Field(i), want.Field(i))
			}
		}
	case got.Kind() == reflect.Slice:
		for i := range min(got.Len(), want.Len()) {
			if differ(got.Index(i), want.Index(i)) {
				return firstDifference(got.Index(i), want.Index(i))
			}
		}
	}
	return fmt.Sprintf(" is %v, not %v", got, want)
}
