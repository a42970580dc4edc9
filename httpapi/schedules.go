package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/input"
	"github.com/spoolraft/spoolraft/httpapi/schedule"
)

const (
	shownTicks = 3
	// catchUpTimeout is how long a lagging node waits before it judges by its own state whether a schedule is
	// blocked.
	catchUpTimeout = time.Second
)

type scheduleJSON struct {
	Name string `json:"name"`
	schedule.Definition
	Text         string   `json:"payload,omitempty"`
	ChangedAt    string   `json:"changedAt"`
	State        string   `json:"state"`
	Ended        bool     `json:"ended,omitempty"` // Generated clients would reject a new value of State.
	Reason       string   `json:"reason,omitempty"`
	LastTick     string   `json:"lastTick,omitempty"`
	DroppedTicks int64    `json:"droppedTicks,omitempty"`
	NextTicks    []string `json:"nextTicks"`
}

func (c *request) scheduleOf(ctx context.Context, s *schedule.Schedule) scheduleJSON {
	out := scheduleJSON{Name: s.Name, Definition: s.Definition, ChangedAt: format.Time(s.ChangedAtMs), State: "active", Ended: s.Ended(), DroppedTicks: s.DroppedCount}
	if !c.seesHiddenSettings() && c.key.Scopes&ScopeSchedule == 0 { // The scope read never shows what a message contains.
		out.Payload, out.Attributes = nil, nil
	}
	if isRead := c.op.name != "schedule_put"; isRead && len(out.Payload)+len(out.Attributes) > 0 {
		c.disclosed = append(c.disclosed[:min(len(c.disclosed), 1)], s.Name) // The console repeats listings, so a line has only their ends.
	}
	if utf8.Valid(out.Payload) {
		out.Text, out.Payload = string(out.Payload), nil
	}
	now := schedule.TimeOfDayMs(c.s.broker) / 1000
	out.Reason = s.Blocked(ctx, c.s.broker, now)
	switch {
	case s.Paused:
		out.State = "paused"
	case out.Reason != "":
		out.State = "blocked"
	}
	if s.LastTick > 0 {
		out.LastTick = format.Time(s.LastTick * 1000)
	}
	out.NextTicks = formatTicks(s.NextTicks(now, shownTicks))
	return out
}

func formatTicks(ticks []int64) []string {
	times := []string{}
	for _, tick := range ticks {
		times = append(times, format.Time(tick*1000))
	}
	return times
}

// previewTicks shows when a definition would tick.
func previewTicks(c *request) *problem {
	d, err := ParseSchedule(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	now := schedule.TimeOfDayMs(c.s.broker) / 1000
	c.respondJSON(http.StatusOK, map[string][]string{"nextTicks": formatTicks(schedule.Unsaved(d).NextTicks(now, shownTicks))})
	return nil
}

func (c *request) schedules() schedule.Store {
	return schedule.Store{Node: c.s.broker, Spool: c.spool, Reach: c.key.Reach, Guard: (*guard)(c)}
}

func problemScheduleQuota(quota uint64) *problem {
	return &problem{status: 403, kind: "schedule_limit", details: map[string]any{"max": quota},
		message: fmt.Sprintf("The spool has reached its quota of %d schedules, so this one was not created. Delete one that is no longer needed, or raise the spool's maxSchedules.", quota)}
}

func (c *request) problemOfSchedule(err error) *problem {
	if rejected, ok := errors.AsType[*schedule.RejectedError](err); ok {
		r := &rejected.Result
		if r.Quota == fsm.QuotaSchedules {
			return problemScheduleQuota(r.Max)
		}
		return cmp.Or(problemOfDocument(r.Code, fsm.ScheduleDocument, r.Max), problemOfResult(r, ""), problemUnconfirmed)
	}
	if c.op.method == http.MethodGet {
		return unreadable(err)
	}
	return problemOfError(err)
}

func (c *request) respondWithSchedule(status int, s *schedule.Schedule, err error) *problem {
	if err != nil {
		return c.problemOfSchedule(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
	defer cancel()
	c.respondJSON(status, c.scheduleOf(ctx, s))
	return nil
}

func putSchedule(c *request) *problem {
	d, err := ParseSchedule(c.payload)
	if err != nil {
		return problemOfInput(err)
	}
	c.queue, c.topic = d.Queue, d.Topic
	if p := c.authorizeNames(c.queue, c.topic); p != nil {
		return p
	}
	envelope, _ := d.Envelope(c.document, 0) // ParseSchedule has checked it.
	if p := c.checkSize(&input.Send{Payload: string(d.Payload), Envelope: envelope}); p != nil {
		return p
	}
	if p := c.checkScheduleIsReadable(&d); p != nil {
		return p
	}
	if p := c.checkOmissionsOfSchedule(&d); p != nil {
		return p
	}
	s, created, err := c.schedules().Put(c.commandContext(), c.document, d)
	if created {
		return c.respondWithSchedule(http.StatusCreated, s, err)
	}
	return c.respondWithSchedule(http.StatusOK, s, err)
}

func (c *request) checkOmissionsOfSchedule(want *schedule.Definition) *problem {
	if !c.prefers(preferNoLoss) {
		return nil
	}
	have, err := c.schedules().Get(c.commandContext(), c.document)
	if _, isNew := errors.AsType[*schedule.RejectedError](err); isNew {
		return nil
	}
	if err != nil {
		return unreadable(err)
	}
	return c.refuseOmissions(map[string]bool{
		"timeZone":     have.TimeZone != "" && want.TimeZone != "" && have.TimeZone != want.TimeZone,
		"startAt":      !have.StartAt.IsZero(),
		"endAt":        !have.EndAt.IsZero(),
		"missed":       have.Missed != want.Missed,
		"payload":      len(have.Payload) > 0 && len(want.Payload) == 0,
		"attributes":   len(have.Attributes) > 0,
		"group":        have.Group != "",
		"tenant":       have.Tenant != "",
		"delaySeconds": have.DelaySeconds > 0,
		"priority":     have.Priority > 0,
	})
}

func getSchedule(c *request) *problem {
	s, err := c.schedules().Get(c.commandContext(), c.document)
	return c.respondWithSchedule(http.StatusOK, s, err)
}

func setSchedulePaused(paused bool) func(*request) *problem {
	return func(c *request) *problem {
		s, err := c.schedules().SetPaused(c.commandContext(), c.document, paused)
		return c.respondWithSchedule(http.StatusOK, s, err)
	}
}

func deleteSchedule(c *request) *problem {
	if err := c.schedules().Delete(c.commandContext(), c.document); err != nil {
		return c.problemOfSchedule(err)
	}
	c.respond(http.StatusNoContent)
	return nil
}

// findSchedules needs a filter, so that an unset variable cannot select the schedules of every tenant.
func findSchedules(c *request) *problem {
	if c.query.prefix == "" && c.query.tenant == "" {
		return badRequest("The request needs the query parameter prefix or tenant")
	}
	return listSchedules(c)
}

func listSchedules(c *request) *problem {
	if p := c.reserveResult(fsm.Query{Kind: fsm.QueryDocuments, Limit: c.query.limit + 1, MaxBytes: partBytes}); p != nil {
		return p
	}
	store := c.schedules()
	store.MaxBytes = partBytes
	return respondInParts(c, func(after string, limit int) (page[scheduleJSON], *problem) {
		found, more, err := store.List(c.commandContext(), schedule.Filter{Prefix: c.query.prefix, Tenant: c.query.tenant}, after, limit)
		if err != nil {
			return page[scheduleJSON]{}, c.problemOfSchedule(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
		defer cancel()
		item := func(s *schedule.Schedule) scheduleJSON { return c.scheduleOf(ctx, s) }
		return pageOf(found, more, item, func(s *schedule.Schedule) string { return s.Name }), nil
	})
}
