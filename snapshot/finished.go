package snapshot

import "github.com/spoolraft/spoolraft/fsm"

func appendFinished(dst []byte, f *fsm.Finished) []byte {
	dst = appendUvarints(append(dst, recordFinished, byte(f.Stage), byte(f.Failure)), f.Number, uint64(f.Attempts), f.Next.Queue, f.Next.Message)
	dst = appendUvarints(dst, uint64(f.CreatedAtMs), uint64(f.StartedAtMs), uint64(f.FinishedAtMs), uint64(f.KeptFromMs))
	dst = appendString(appendString(dst, f.Tenant), f.Reason)
	hasGroup := f.Group != fsm.Fingerprint{}
	dst = appendBool(dst, hasGroup)
	if hasGroup {
		dst = append(dst, f.Group[:]...)
	}
	return dst
}

func (d *decoder) finished() fsm.Finished {
	f := fsm.Finished{
		Stage: fsm.Stage(d.Byte()), Failure: fsm.Failure(d.Byte()), Number: d.Uvarint(), Attempts: d.Uint32(), Next: d.messageID(),
		CreatedAtMs: d.Int63(), StartedAtMs: d.Int63(), FinishedAtMs: d.Int63(), KeptFromMs: d.Int63(),
		Tenant: d.String(fsm.MaxGroupBytes), Reason: d.String(fsm.MaxReasonBytes),
	}
	if d.Bool() {
		f.Group = d.fingerprint()
		if f.Group == (fsm.Fingerprint{}) {
			d.Fail()
		}
	}
	return f
}

func appendOutput(dst []byte, r *fsm.OutputRecord, files *numbered, version uint32) []byte {
	return appendPooled(appendUvarints(append(dst, recordOutput), r.Message), r.Holder, &r.Text, files, version)
}

func (d *decoder) output() (r fsm.OutputRecord) {
	r.Message = d.Uvarint()
	r.Holder, r.Text = d.shared()
	return r
}

// writeResults writes a queue's finished messages and outputs.
func writeResults(out *blockWriter, q fsm.SavedQueue, record *fsm.QueueRecord, texts *textSource, version uint32, n *counts) {
	for f := range q.Finished() {
		out.room(0)
		if out.err != nil {
			return
		}
		out.buf = appendFinished(out.buf, &f)
		n.results++
	}
	for r := range q.Outputs() {
		if !texts.prepare(out, r.Holder, &r.Text, version) {
			return
		}
		texts.lost.output(record, &r)
		out.buf = appendOutput(out.buf, &r, texts.files, version)
		n.results++
	}
}
