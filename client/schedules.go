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
	Cron         string `json:"cron,omitempty"`         // five fields, or a name such as @daily
	TimeZone     string `json:"timeZone,omitempty"`     // the IANA zone of Cron; the default is UTC
	EverySeconds int    `json:"everySeconds,omitempty"` // ticks at its multiples since the Unix epoch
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
}

// Schedule describes an existing schedule. The cluster stores its message once for each tick, and adds the
// attributes "spoolraft.schedule" and "spoolraft.tick". Only an admin key gets Payload and Attributes.
type Schedule struct {
	Name string `json:"name"`
	ScheduleSettings
	ChangedAt time.Time   `json:"changedAt"`
	State     string      `json:"state"`             // active, paused or blocked
	Reason    string      `json:"reason,omitempty"`  // why it is blocked
	LastTick  time.Time   `json:"lastTick,omitzero"` // the tick of the last stored message, if any
	NextTicks []time.Time `json:"nextTicks"`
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
	return fetch[Schedule](ctx, c, call{effect: once, method: http.MethodPut, path: c.schedulePath(name)}.withJSON(s))
}

// Schedule returns a schedule.
func (c *Client) Schedule(ctx context.Context, name string) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{method: http.MethodGet, path: c.schedulePath(name)})
}

// Schedules lists schedules by name. It does not support [List.Match].
func (c *Client) Schedules(ctx context.Context, l List) (Page[Schedule], error) {
	return fetch[Page[Schedule]](ctx, c, call{method: http.MethodGet, path: c.inSpool("/schedules"), query: l.query()})
}

// PauseSchedule stops a schedule. It stores no message after PauseSchedule has returned.
func (c *Client) PauseSchedule(ctx context.Context, name string) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{effect: once, method: http.MethodPost, path: c.schedulePath(name) + "/pause"})
}

// ResumeSchedule ends a pause. The ticks during the pause are not sent.
func (c *Client) ResumeSchedule(ctx context.Context, name string) (Schedule, error) {
	return fetch[Schedule](ctx, c, call{effect: once, method: http.MethodPost, path: c.schedulePath(name) + "/resume"})
}

// DeleteSchedule removes a schedule. The messages that it has sent stay in their queues.
func (c *Client) DeleteSchedule(ctx context.Context, name string) error {
	_, err := c.do(ctx, call{effect: everyTime, method: http.MethodDelete, path: c.schedulePath(name), read: noBody(http.StatusNoContent)})
	return err
}
