package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
)

// Store reads and changes the schedules of one spool, through any node. An error is a [*RejectedError], or
// wraps one of [fsm.ErrNotApplied], [fsm.ErrUnknown] and [fsm.ErrClosed].
type Store struct {
	Node interface {
		Clock
		Do(ctx context.Context, c *fsm.Command) (fsm.Result, error)
		Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error)
	}
	Spool    string
	MaxBytes int // see [fsm.Query.MaxBytes]; it may shorten a page of [Store.List]

	Reach *fsm.Reach // [Store.List] leaves out the schedules of other queues and topics
	Guard Guard      // nil if the caller may do everything
}

// Guard can refuse what the caller of a [Store] asks for.
type Guard interface {
	// Permits returns an error unless the caller may use the schedules of a queue or a topic.
	Permits(queue, topic string) error
	// Review returns an error if a command must not be proposed.
	Review(c *fsm.Command) error
}

func (st Store) permits(d *Definition) error {
	if st.Guard == nil {
		return nil
	}
	return st.Guard.Permits(d.Queue, d.Topic)
}

// RejectedError reports that a schedule does not exist, or that there is no room for it.
type RejectedError struct{ Result fsm.Result }

func (e *RejectedError) Error() string {
	if full := e.Result.FullNode(); full != nil {
		return full.String()
	}
	if e.Result.Quota == fsm.QuotaSchedules {
		return fmt.Sprintf("the spool has reached its quota of %d schedules", e.Result.Max)
	}
	if e.Result.Code == fsm.CodeDocumentLimit {
		return fmt.Sprintf("the cluster has reached its limit of %d schedules", e.Result.Max)
	}
	return fmt.Sprintf("the request was rejected with code %d", e.Result.Code)
}

var errNotFound error = &RejectedError{fsm.Result{Code: fsm.CodeDocumentNotFound}}

func (st Store) read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	q.Document = fsm.ScheduleDocument
	return st.Node.Read(ctx, q)
}

// Get returns a schedule.
func (st Store) Get(ctx context.Context, name string) (*Schedule, error) {
	switch a, err := st.read(ctx, fsm.Query{Kind: fsm.QueryDocument, Name: fsm.ScheduleID(st.Spool, name)}); {
	case err != nil:
		return nil, err
	case len(a.Documents) == 0:
		return nil, errNotFound
	default:
		s := load(&a.Documents[0], a.AppliedIndex)
		return s, st.permits(&s.Definition)
	}
}

// Filter selects schedules. An empty field selects all.
type Filter struct{ Prefix, Tenant string }

// justBefore returns a text that sorts before an id, and after all smaller ones.
func justBefore(id string) string {
	last := len(id) - 1
	return id[:last] + string(id[last]-1) + "~"
}

// List returns up to limit schedules whose names follow after, and whether there are more.
func (st Store) List(ctx context.Context, f Filter, after string, limit int) ([]Schedule, bool, error) {
	isOutside := func(s Schedule) bool { return !st.reaches(&s.Definition) }
	for {
		page, more, err := st.readPage(ctx, f, after, limit)
		if more {
			after = page[len(page)-1].Name
		}
		page = slices.DeleteFunc(page, isOutside)
		if len(page) > 0 || !more || err != nil {
			return page, more, err
		}
	}
}

func (st Store) reaches(d *Definition) bool {
	if d.Topic != "" {
		return st.Reach.HasTopic(d.Topic)
	}
	return st.Reach.HasQueue(d.Queue)
}

func (st Store) readPage(ctx context.Context, f Filter, after string, limit int) (page []Schedule, more bool, err error) {
	prefix := fsm.ScheduleID(st.Spool, f.Prefix)
	from := max(justBefore(prefix), fsm.ScheduleID(st.Spool, after))
	a, err := st.read(ctx, fsm.Query{Kind: fsm.QueryDocuments, Tenant: f.Tenant, After: from, Limit: limit + 1, MaxBytes: st.MaxBytes})
	for i := range a.Documents {
		if d := &a.Documents[i]; strings.HasPrefix(d.Name, prefix) {
			page = append(page, *load(d, a.AppliedIndex))
		}
	}
	cutShort := a.More && len(page) == len(a.Documents)
	return page[:min(limit, len(page))], len(page) > limit || cutShort, err
}

// Put creates a schedule, or replaces its definition, which must be valid. A pause stays in effect, and the
// ticks that are due stay due.
func (st Store) Put(ctx context.Context, name string, d Definition) (s *Schedule, created bool, err error) {
	return st.change(ctx, name, true, func(doc *document) {
		doc.Spool = st.Spool
		doc.Definition = d
	})
}

// SetPaused pauses or resumes a schedule. It has no ticks during a pause, and those that were due before wait for its end.
func (st Store) SetPaused(ctx context.Context, name string, paused bool) (*Schedule, error) {
	s, _, err := st.change(ctx, name, false, func(doc *document) { doc.Paused = paused })
	return s, err
}

// change edits a schedule's document, and starts again if another change came first. It writes nothing if
// the edit makes no difference.
func (st Store) change(ctx context.Context, name string, create bool, edit func(*document)) (s *Schedule, created bool, err error) {
	for {
		was, err := st.Get(ctx, name)
		if create && err == errNotFound {
			was = new(Schedule)
		} else if err != nil {
			return nil, false, err
		}
		doc := was.document
		if edit(&doc); doc.text() == was.text() {
			return was, false, nil
		}
		if nowMs, setBack := timeOfDayMs(st.Node); was.version == 0 {
			doc = doc.created(nowMs, setBack)
		} else {
			doc = was.changedTo(doc, nowMs)
		}
		err = st.do(ctx, name, fsm.Command{Op: fsm.OpPutDocument, Version: was.version, Payload: doc.text()})
		if isConflict(err) {
			continue
		}
		if err != nil {
			return nil, false, err
		}
		if s, err = st.Get(ctx, name); err != nil {
			return nil, false, fsm.ErrUnknown // The read's own error would say that nothing was changed.
		}
		return s, was.version == 0, nil
	}
}

// Delete removes a schedule. The messages that it has sent stay in their queues, and its unsent ticks are dropped.
func (st Store) Delete(ctx context.Context, name string) error {
	for {
		was, err := st.Get(ctx, name)
		if err != nil {
			return err
		}
		err = st.do(ctx, name, fsm.Command{Op: fsm.OpDeleteDocument, Version: was.version})
		if !isConflict(err) {
			return err
		}
	}
}

func isConflict(err error) bool {
	rejected, ok := errors.AsType[*RejectedError](err)
	return ok && rejected.Result.Code == fsm.CodeVersionConflict
}

func (st Store) do(ctx context.Context, name string, c fsm.Command) error {
	c.Kind, c.Name = fsm.ScheduleDocument, fsm.ScheduleID(st.Spool, name)
	if st.Guard != nil {
		if err := st.Guard.Review(&c); err != nil {
			return err
		}
	}
	r, err := st.Node.Do(ctx, &c)
	if err == nil && r.Code != fsm.CodeOK {
		return &RejectedError{r}
	}
	return err
}
