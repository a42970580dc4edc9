package sqs

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

const (
	maxMoveRate     = 500
	maxListedTasks  = 10
	maxHandleLength = 1024
)

// taskHandle is a TaskHandle before its base64 encoding.
type taskHandle struct {
	TaskID    string `json:"taskId"`
	SourceArn string `json:"sourceArn"`
}

func (c *Call) taskHandle(id string) string {
	text, _ := json.Marshal(taskHandle{id, c.arn(c.Queue)}) // Encoding strings cannot fail.
	return base64.StdEncoding.EncodeToString(text)
}

func (c *Call) locateTask() *wire.Error {
	if c.Request.TaskHandle == "" {
		return missing("TaskHandle")
	}
	var handle taskHandle
	text, err := base64.StdEncoding.DecodeString(c.Request.TaskHandle)
	if err != nil || len(text) > maxHandleLength || json.Unmarshal(text, &handle) != nil || !fsm.ValidName(handle.TaskID) || handle.SourceArn == "" {
		return invalid("The TaskHandle is not one that StartMessageMoveTask returned")
	}
	c.JobID = handle.TaskID
	return c.locateARN(handle.SourceArn)
}

// asResource converts a missing-queue error to ResourceNotFound, which is the code that the message move
// actions use for a missing queue.
func asResource(parameter string, err *wire.Error) *wire.Error {
	if err == errNoQueue {
		return wire.ResourceNotFound.Errorf("The queue of the %s does not exist. Nothing was changed.", parameter)
	}
	return err
}

// moveJobs returns the move jobs of the call's queue, newest first.
func (c *Call) moveJobs() ([]fsm.Job, *wire.Error) {
	result, err := c.read(fsm.Query{Kind: fsm.QueryJobs, Queue: c.Queue})
	var jobs []fsm.Job
	for _, j := range slices.Backward(result.Jobs) {
		if j.Action == fsm.ActionMove {
			jobs = append(jobs, j)
		}
	}
	return jobs, asResource("SourceArn", err)
}

func startMoveTask(c *Call) *wire.Error {
	r := &c.Request
	if err := checkRange("MaxNumberOfMessagesPerSecond", r.MaxNumberOfMessagesPerSecond, 1, maxMoveRate); err != nil {
		return err
	}
	source, err := c.readStats()
	if err != nil {
		return asResource("SourceArn", err)
	}
	order := &fsm.JobOrder{
		Action: fsm.ActionMove, ToOrigin: r.DestinationArn == "", PerSecond: uint32(r.MaxNumberOfMessagesPerSecond.Value),
		Expected: source.Stats.Total - source.Stats.Pending,
	}
	if err := c.checkMoveSource(source); err != nil {
		return err
	}
	id, err := c.nextTaskID(source)
	if err != nil {
		return err
	}
	if !order.ToOrigin {
		if order.To, err = c.moveDestination(); err != nil {
			return err
		}
	}
	c.Job, c.JobID = order, id
	switch result, err := c.do(&fsm.Command{Op: fsm.OpOpenJob, Name: id, JobOrder: order}); {
	case result.Code == fsm.CodeDuplicate, result.Code == fsm.CodeJobExists:
		return errTaskRunning
	case err != nil:
		return asResource("SourceArn or DestinationArn", err)
	}
	c.Response.Text("TaskHandle", c.taskHandle(c.JobID))
	return nil
}

func (c *Call) checkMoveSource(source queue) *wire.Error {
	users, err := c.findQueues(fsm.Query{}, 1, func(q *fsm.QueueStats) bool { return q.Settings.DeadLetterQueue == c.Queue })
	if err == nil && len(users) == 0 && !c.isOwnTarget(source) {
		return invalid("The source queue must be configured as the dead-letter queue of another queue")
	}
	return err
}

var errTaskRunning = invalid("There is already a task running for the source queue; wait for it to finish, or cancel it")

// nextTaskID returns the id for a new move task, or an error if a task is already running. It derives the
// id from the queue and its latest task. Simultaneous requests therefore choose the same id, and the state
// machine opens only one job.
func (c *Call) nextTaskID(source queue) (string, *wire.Error) {
	jobs, err := c.moveJobs()
	if slices.ContainsFunc(jobs, func(j fsm.Job) bool { return j.Status == fsm.JobRunning }) {
		return "", errTaskRunning
	}
	seed := []byte(source.UID)
	if len(jobs) > 0 {
		seed = fmt.Append(seed, jobs[0].OpenedAtMs, jobs[0].ID)
	}
	sum := sha256.Sum256(seed)
	return format.UUIDOf(binary.BigEndian.Uint64(sum[:])&^0xF000|0x4000, binary.BigEndian.Uint64(sum[8:])).String(), err
}

func (c *Call) moveDestination() (string, *wire.Error) {
	to, err := c.queueOfARN(c.Request.DestinationArn)
	if err != nil {
		return "", err
	}
	if to == "" || to == c.Queue {
		return "", invalid("The DestinationArn %s is not the ARN of another queue in the source's account, %s", wire.Quote(c.Request.DestinationArn), c.accountOf(c.Spool))
	}
	if _, err := c.readQueue(to); err != nil {
		return "", asResource("DestinationArn", err)
	}
	if isFIFO(to) != isFIFO(c.Queue) {
		return "", invalid("The source and destination queues must both be standard or both be FIFO")
	}
	return to, nil
}

func listMoveTasks(c *Call) *wire.Error {
	if err := checkRange("MaxResults", c.Request.MaxResults, 1, maxListedTasks); err != nil {
		return err
	}
	jobs, err := c.moveJobs()
	if err != nil {
		return err
	}
	w := &c.Response
	w.Objects(wire.Name{JSON: "Results", Element: "ListMessageMoveTasksResultEntry"}, min(len(jobs), c.Request.MaxResults.Or(1)), func(i int) {
		j := &jobs[i]
		if j.Status == fsm.JobRunning {
			w.Text("TaskHandle", c.taskHandle(j.ID))
		}
		status, reason := statusOf(j)
		w.Text("Status", status)
		w.Text("SourceArn", c.arn(c.Queue))
		if j.To != "" {
			w.Text("DestinationArn", c.arn(j.To))
		}
		if j.PerSecond > 0 {
			w.Number("MaxNumberOfMessagesPerSecond", uint64(j.PerSecond))
		}
		w.Number("ApproximateNumberOfMessagesMoved", j.Done)
		w.Number("ApproximateNumberOfMessagesToMove", j.Expected)
		w.OptionalText("FailureReason", reason)
		w.Number("StartedTimestamp", uint64(j.OpenedAtMs))
	})
	return nil
}

func statusOf(j *fsm.Job) (status, failureReason string) {
	switch {
	case j.Status == fsm.JobRunning:
		return "RUNNING", ""
	case j.Status == fsm.JobStopped:
		return "CANCELLED", ""
	case j.Status == fsm.JobTargetGone:
		return "FAILED", wire.QueueDoesNotExist.Code
	case j.Skipped == 0 || j.Done >= j.Expected: // A complete job can have Skipped > 0, because Skipped includes in-flight messages, which Expected excludes.
		return "COMPLETED", ""
	case j.Skipped > j.Blocked && j.ToOrigin:
		return "FAILED", "CouldNotDetermineMessageSource"
	}
	return "FAILED", "Some messages were in flight, or behind such a message of their group. Start another task once it is visible or deleted."
}

func cancelMoveTask(c *Call) *wire.Error {
	jobs, err := c.moveJobs()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(jobs, func(j fsm.Job) bool { return j.ID == c.JobID && j.Status == fsm.JobRunning })
	if i < 0 {
		return errNoTask
	}
	if _, err := c.do(&fsm.Command{Op: fsm.OpStopJob, Name: c.JobID}); err != nil {
		return asResource("SourceArn", err)
	}
	moved := jobs[i].Done // This count from before the stop is the fallback if the read below fails.
	if result, err := c.read(fsm.Query{Kind: fsm.QueryJobs, Queue: c.Queue, Name: c.JobID}); err == nil {
		moved = result.Jobs[0].Done
	}
	c.Response.Number("ApproximateNumberOfMessagesMoved", moved)
	return nil
}
