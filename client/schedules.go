package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// ScheduleSettings defines a schedule. It needs one of Cron and EverySeconds, and one of Queue and Topic.
type ScheduleSettings struct {
	Cron         string    `json:"cron,omitempty"`         // five fields, or a name such as @daily
	TimeZone     string    `json:"timeZone,omitempty"`     // the IANA zone of Cron; the default is UTC
	EverySeconds int       `json:"everySeconds,omitempty"` // counts from StartAt, or else from the Unix epoch
	StartAt      time.Time `json:"startAt,omitzero"`       // no tick is earlier
	EndAt        time.Time `json:"endAt,omitzero"`         // every tick is earlier
	// Missed says which of the ticks that are more than a minute late are sent: "latest", which is the
	// default, "all" or "skip".
	Missed string `json:"missed,omitempty"`

	Queue string `json:"queue,omitempty"`
	Topic string `json:"topic,omitempty"`

	Payload      []byte            `json:"payloadBase64,omitempty"`
	Attributes   map[string]string `json:"attributes,omitempty"`
	Group        string            `json:"group,omitempty"`
	Tenant       string            `json:"tenant,omitempty"`
	DelaySeconds int               `json:"delaySeconds,omitempty"`
	Priority     int               `json:"priority,omitempty"`

	// Replace lets an empty field remove that setting of an existing schedule. Without it, that fails with [WouldLose].
	Replace bool `json:"-"`
}

// Schedule describes an existing schedule. The cluster stores its message once for each tick, and adds the
// attributes "spoolraft.schedule" and "spoolraft.tick". Payload and Attributes need the scope schedule, peek or admin.
type Schedule struct {
	Name string `json:"name"`
	ScheduleSettings
	ChangedAt time.Time   `json:"changedAt"`
	State     string      `json:"state"`             // active, paused or blocked
	Reason    string      `json:"reason,omitempty"`  // why it is blocked
	LastTick  time.Time   `json:"lastTick,omitzero"` // the tick of the last stored message, if any
	NextTicks []time.Time `json:"nextTicks"`

	Ended        bool  `json:"ended,omitempty"`        // whether it has no tick left before EndAt
	DroppedTicks int64 `json:"droppedTicks,omitempty"` // how many missed ticks it has dropped
}

// UnmarshalJSON accepts the payload as text or as base64.
func (s *Schedule) UnmarshalJSON(text []byte) error {
	type plain Schedule
	var both struct {
		plain
		Text string `json:"payload"`
	}
	err := json.Unmarshal(text, &both)
	if *s = Schedule(both.plain); both.Text != "" {
		s.Payload = []byte(both.Text)
	}
	return err
}

func (c *Client) schedulePath(name string) string {
	return c.inSpool("/schedules/" + url.PathEscape(name))
}

// PutSchedule creates a schedule or replaces its settings. Equal settings change nothing and a pause stays
// in effect, so an application can call it at every start.
func (c *Client) PutSchedule(ctx context.Context, name string, s ScheduleSettings) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{effect: once, method: http.MethodPut, path: c.schedulePath(name)}.withJSON(s).losingOnlyIf(s.Replace))
}

// Schedule returns a schedule.
func (c *Client) Schedule(ctx context.Context, name string) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{method: http.MethodGet, path: c.schedulePath(name)})
}

// Schedules returns a page of schedules by name. It does not support [List.Match].
func (c *Client) Schedules(ctx context.Context, l List) (Page[Schedule], error) {
	return fetch[Page[Schedule]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/schedules"), query: l.query()})
}

// ScheduleFilter selects schedules. At least one of its fields must be set.
type ScheduleFilter struct {
	Prefix string // the beginning of the name
	Tenant string
}

// FindSchedules is like [Client.Schedules] for the schedules that match a filter.
func (c *Client) FindSchedules(ctx context.Context, f ScheduleFilter, l List) (Page[Schedule], error) {
	q := l.query()
	set(q, "prefix", f.Prefix)
	set(q, "tenant", f.Tenant)
	return fetch[Page[Schedule]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/find-schedules"), query: q})
}

// PauseSchedule stops a schedule. It stores no message after PauseSchedule has returned.
func (c *Client) PauseSchedule(ctx context.Context, name string) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{effect: once, method: http.MethodPost, path: c.schedulePath(name) + "/pause"})
}

// ResumeSchedule ends a pause. The ticks during the pause are not sent, but those that were due before it are.
func (c *Client) ResumeSchedule(ctx context.Context, name string) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{effect: once, method: http.MethodPost, path: c.schedulePath(name) + "/resume"})
}

// DeleteSchedule removes a schedule, which stores no message after that. Those that it has sent stay in their queues.
func (c *Client) DeleteSchedule(ctx context.Context, name string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: c.schedulePath(name), read: noBody(http.StatusNoContent)})
	return err
}
