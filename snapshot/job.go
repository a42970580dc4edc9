package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// maxJobBytes is an upper bound for the encoding of a job.
const maxJobBytes = 2*fsm.MaxNameBytes + fsm.MaxGroupBytes + fsm.MaxReasonFilterBytes + 260

// appendJobs appends the jobs of a queue. It appends nothing if there are none.
func appendJobs(dst []byte, jobs []fsm.Job) []byte {
	if len(jobs) > 0 {
		dst = appendUvarints(dst, uint64(len(jobs)))
	}
	for _, j := range jobs {
		dst = append(appendString(dst, j.ID), byte(j.Action), byte(j.State))
		dst = append(appendString(dst, j.To), byte(j.Status))
		dst = appendUvarints(dst, j.AsOf.Last.Queue, j.AsOf.Last.Message, uint64(j.AsOf.AtMs),
			uint64(j.OpenedAtMs), uint64(j.EndedAtMs), j.Expected, j.Done, j.ToNumber, j.Through)
	}
	return dst
}

func (d *decoder) jobs() []fsm.Job {
	n := d.Uvarint()
	if n == 0 || n > fsm.MaxJobs || d.version < 3 {
		d.Fail()
		return nil
	}
	jobs := make([]fsm.Job, n)
	for i := range jobs {
		jobs[i] = fsm.Job{
			ID: d.String(fsm.MaxNameBytes), Action: fsm.Action(d.Byte()), State: fsm.MessageState(d.Byte()),
			To: d.String(fsm.MaxNameBytes), Status: fsm.JobStatus(d.Byte()),
			AsOf:       fsm.Point{Last: fsm.MessageID{Queue: d.Uvarint(), Message: d.Uvarint()}, AtMs: d.Int63()},
			OpenedAtMs: d.Int63(), EndedAtMs: d.Int63(), Expected: d.Uvarint(), Done: d.Uvarint(), ToNumber: d.Uvarint(), Through: d.Uvarint(),
		}
	}
	return jobs
}
