package snapshot

import "github.com/spoolraft/spoolraft/fsm"

// maxCallRunBytes is the longest encoding of an [fsm.CallRun].
const maxCallRunBytes = 24

func appendCall(dst []byte, r fsm.CallRecord) []byte {
	dst = append(append(dst, recordCall), r.Session[:]...)
	dst = appendUvarints(dst, r.Count, r.Number, r.ID, uint64(len(r.Runs)))
	for _, run := range r.Runs {
		dst = appendUvarints(dst, run.First.Queue, run.First.Message, uint64(run.Item), uint64(run.Items))
	}
	return dst
}

func (d *decoder) call() fsm.CallRecord {
	r := fsm.CallRecord{Session: d.fingerprint(), Count: d.Uvarint(), Number: d.Uvarint(), ID: d.Uvarint()}
	for n := d.callItems(); n > 0 && d.Err == nil; n-- {
		r.Runs = append(r.Runs, fsm.CallRun{First: d.messageID(), Item: d.callItems(), Items: d.callItems()})
	}
	return r
}

// callItems reads a number that cannot exceed the items of a call.
func (d *decoder) callItems() uint16 {
	n := d.Uvarint()
	if n > fsm.MaxCallItems {
		d.Fail()
	}
	return uint16(n)
}
