package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// The actions that a [Job] can apply to its messages.
const (
	DiscardAll = "discard" // with a Tenant but no State or ReasonFilter, it also removes the kept results
	RecoverAll = "recover" // applies to failed messages or, with the State "delayed", runs the messages in a backoff now
	MoveAll    = "move"
)

// Job is an action that the cluster applies to all messages of a queue that are in one state. It continues
// if the client disconnects. The caller sets the fields that are declared above Status, and the server
// sets the others.
type Job struct {
	ID     string `json:"id"` // The caller chooses the ID, so that a retried request does not open a second job.
	Action string `json:"action"`
	// State selects delayed, visible or failed messages. If it is empty, RecoverAll selects
	// failed messages and the other actions select all three.
	State string `json:"state"`
	To    string `json:"to"` // for MoveAll: the target queue
	// AsOf is the job's cutoff, a value taken from the AsOf field of a queue's message [Counts]. The job skips
	// the messages that arrived or entered the selected state after those counts were taken. If AsOf is empty,
	// the cutoff is the moment at which the job starts.
	AsOf string `json:"asOf"`

	ToOrigin         bool `json:"toOrigin,omitempty"`         // for MoveAll, instead of To: move each message back to the queue that it failed in
	PerSecond        int  `json:"perSecond,omitempty"`        // for MoveAll: the maximum rate, or 0 for no limit
	RestartRetention bool `json:"restartRetention,omitempty"` // has no effect, because RecoverAll always restarts the retention
	IncludeLater     bool `json:"includeLater,omitempty"`     // for RecoverAll of delayed messages: also run those that were sent for later

	// Tenant selects only this tenant's messages. If it is empty, the job selects those of all tenants. An empty string may
	// be an unset variable, so DiscardAll then needs AllTenants, unless the queue is known to have no tenants.
	Tenant     string `json:"tenant,omitempty"`
	AllTenants bool   `json:"-"`

	ReasonFilter

	// RefuseLosses makes a MoveAll fail with [WouldLose] if it can reach a queue that coalesces.
	RefuseLosses bool `json:"-"`

	// FirstID and LastID, if both are set, select only the messages with ids in this inclusive
	// range. The server does not return them.
	FirstID string `json:"firstId,omitempty"`
	LastID  string `json:"lastId,omitempty"`

	Status   string    `json:"status"`            // running, done, stopped, or target_gone
	Expected int64     `json:"expected"`          // the estimated number of messages to process; with a ReasonFilter, the caller may set its own count
	Done     int64     `json:"done"`              // the number of messages processed
	Skipped  int64     `json:"skipped,omitempty"` // messages that could not be moved, or that RecoverAll left for later
	OpenedAt time.Time `json:"openedAt"`
	EndedAt  time.Time `json:"endedAt"`

	WhySkipped string `json:"whySkipped,omitempty"` // sentences that say why the job has left messages alone
}

// Running reports whether the job has not ended yet.
func (j *Job) Running() bool { return j.Status == "running" }

func (c *Client) jobPath(queue, id string) string {
	return c.queuePath(queue) + "/jobs/" + url.PathEscape(id)
}

// OpenJob starts a job. If the queue already has a different job with the same id, OpenJob fails with
// [JobExists]. A DiscardAll without a Tenant fails with [JobRunning] while the queue runs another kind of job.
func (c *Client) OpenJob(ctx context.Context, queue string, j Job) (Job, error) {
	if err := c.checkTenantOf(ctx, queue, j); err != nil {
		return Job{}, err
	}
	if j.ReasonFilter == (ReasonFilter{}) {
		j.Expected = 0
	}
	body := struct {
		Action           string `json:"action"`
		State            string `json:"state,omitempty"`
		To               string `json:"to,omitempty"`
		AsOf             string `json:"asOf,omitempty"`
		ToOrigin         bool   `json:"toOrigin,omitempty"`
		PerSecond        int    `json:"perSecond,omitempty"`
		RestartRetention bool   `json:"restartRetention,omitempty"`
		Tenant           string `json:"tenant,omitempty"`
		FirstID          string `json:"firstId,omitempty"`
		LastID           string `json:"lastId,omitempty"`
		IncludeLater     bool   `json:"includeLater,omitempty"`
		Expected         int64  `json:"expected,omitempty"`
		ReasonFilter
	}{j.Action, j.State, j.To, j.AsOf, j.ToOrigin, j.PerSecond, j.RestartRetention, j.Tenant, j.FirstID, j.LastID, j.IncludeLater, j.Expected, j.ReasonFilter}
	return fetch[Job](ctx, c, call{effect: once, method: http.MethodPut, path: c.jobPath(queue, j.ID)}.withJSON(body).losingOnlyIf(!j.RefuseLosses))
}

// checkTenantOf keeps an empty Tenant from discarding every tenant's messages.
func (c *Client) checkTenantOf(ctx context.Context, queue string, j Job) error {
	if j.Action != DiscardAll || j.Tenant != "" || j.AllTenants {
		return nil
	}
	q, err := c.QueueCounts(ctx, queue)
	e, isRefusal := errors.AsType[*Error](err)
	mayNotRead := isRefusal && e.Status == http.StatusForbidden
	removesResults := j.State == "" && q.Stats.Results > 0 // The statistics do not count their tenants.
	if mayNotRead || removesResults || q.Stats.Tenants > 0 {
		return invalid(errors.New("a job without a Tenant needs AllTenants to discard the messages of every tenant"))
	}
	return err
}

// Job returns a job and its progress.
func (c *Client) Job(ctx context.Context, queue, id string) (Job, error) {
	return fetch[Job](ctx, c, call{method: http.MethodGet, path: c.jobPath(queue, id)})
}

// Jobs lists a queue's recent jobs, oldest first.
func (c *Client) Jobs(ctx context.Context, queue string) ([]Job, error) {
	page, err := fetch[Page[Job]](ctx, c, call{method: http.MethodGet, path: c.queuePath(queue) + "/jobs"})
	return page.Items, err
}

// StopJob stops a job without undoing its work.
func (c *Client) StopJob(ctx context.Context, queue, id string) error {
	_, err := c.do(ctx, call{effect: once, method: http.MethodDelete, path: c.jobPath(queue, id), read: noBody(http.StatusNoContent)})
	return err
}
