package history

import "strings"

// Status is what a response says about one job. Its JSON names are those of the API, except for Job.
type Status struct {
	Job      string `json:"job"`             // the deduplication key with which the job was sent
	State    string `json:"state,omitempty"` // empty after an error
	Result   string `json:"result,omitempty"`
	Progress string `json:"progress,omitempty"`
	Kind     string `json:"kind,omitempty"` // the kind of an error
}

// JobOf returns the key of the job whose first or second stage a receive has returned.
func JobOf(recv *Op) string { return strings.TrimSuffix(recv.Payload, Forwarded) }

// These are the states that the jobs of a workload can have.
const (
	Waiting   = "waiting"
	Running   = "running"
	Succeeded = "succeeded"
	Cancelled = "cancelled"
)

// Unfinished reports whether a wait for the job goes on.
func (s Status) Unfinished() bool { return s.State == Waiting || s.State == Running }
