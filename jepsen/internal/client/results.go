package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spoolraft/spoolraft/jepsen/internal/history"
)

// Job is a message that was sent with a deduplication key to a queue that keeps results.
type Job struct {
	Queue, Key string
	ID         string // if it is empty, a wait names the job by its key
}

// Wait waits until all the jobs have ended, for at most waitSeconds.
func (c *Client) Wait(ctx context.Context, at Target, client int, jobs []Job, waitSeconds int) *history.Op {
	o := &history.Op{Client: client, Kind: history.Wait, WaitSeconds: waitSeconds}
	items := make([]map[string]string, len(jobs))
	for i, job := range jobs {
		items[i] = map[string]string{"id": job.ID}
		if job.ID == "" {
			items[i] = map[string]string{"queue": job.Queue, "dedupString": job.Key}
		}
	}
	body, _ := json.Marshal(map[string]any{"items": items}) // Encoding strings cannot fail.
	req := request{
		method: http.MethodPost, path: "/wait", query: url.Values{"waitSeconds": {strconv.Itoa(waitSeconds)}},
		header: map[string]string{"Content-Type": "application/json"}, body: body,
	}
	c.call(ctx, at, o, req, func(a response) error {
		var page struct{ Items []history.Status }
		if err := json.Unmarshal(a.body, &page); err != nil {
			return err
		}
		if len(page.Items) != len(jobs) {
			return fmt.Errorf("it has %d items for %d jobs", len(page.Items), len(jobs))
		}
		for i, s := range page.Items {
			addStatus(o, jobs[i].Key, s)
		}
		return nil
	})
	return o
}

// SendAndWait sends a message with a key, and waits for at most waitSeconds until it has ended.
func (c *Client) SendAndWait(ctx context.Context, at Target, client int, r SendRequest, waitSeconds int) *history.Op {
	o := r.op(client)
	o.Kind = history.SendAndWait
	o.WaitSeconds = waitSeconds
	c.call(ctx, at, o, request{
		method: http.MethodPost, path: "/queues/" + r.Queue + "/send-and-wait", query: url.Values{"waitSeconds": {strconv.Itoa(waitSeconds)}},
		header: r.headers(), body: []byte(history.Wire(r.Payload)),
	}, readStatus(o))
	return o
}

// Cancel cancels a job by its id.
func (c *Client) Cancel(ctx context.Context, at Target, client int, job Job) *history.Op {
	o := &history.Op{Client: client, Kind: history.Cancel, Key: job.Key}
	c.call(ctx, at, o, request{method: http.MethodPost, path: "/cancel", query: url.Values{"id": {job.ID}}}, readStatus(o))
	return o
}

// readStatus returns a function that reads the status and the id of the job that has the key of o.
func readStatus(o *history.Op) func(response) error {
	return func(a response) error {
		var body struct {
			history.Status
			ID string `json:"id"`
		}
		if err := json.Unmarshal(a.body, &body); err != nil {
			return err
		}
		o.MessageID = body.ID
		addStatus(o, o.Key, body.Status)
		return nil
	}
}

func addStatus(o *history.Op, job string, s history.Status) {
	s.Job = job
	s.Result = history.Unwire(s.Result)
	s.Progress = history.Unwire(s.Progress)
	o.Statuses = append(o.Statuses, s)
}

// Report stores the progress of a leased message.
func (c *Client) Report(ctx context.Context, at Target, client int, lease Token, progress string) *history.Op {
	lease.Repeatable = false
	return c.storeOutput(ctx, at, lease.op(client, history.Report), "/progress", lease, progress)
}

// AckWithResult acks a message and stores its result.
func (c *Client) AckWithResult(ctx context.Context, at Target, client int, lease Token, result string) *history.Op {
	return c.storeOutput(ctx, at, lease.op(client, history.Ack), "/ack-with-result", lease, result)
}

func (c *Client) storeOutput(ctx context.Context, at Target, o *history.Op, path string, lease Token, output string) *history.Op {
	o.Payload = output
	c.call(ctx, at, o, request{
		method: http.MethodPost, path: path, query: lease.query(),
		header: lease.header(map[string]string{"Content-Type": "application/octet-stream"}), body: []byte(history.Wire(output)),
	}, nil)
	return o
}
