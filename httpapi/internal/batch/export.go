package batch

import (
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/format"
)

// Exported is a message in an export. It has the fields of a delivery, without a lease.
type Exported struct {
	fsm.Delivery
	State       string
	VisibleAtMs int64 // 0 unless the message is delayed
	Provenance  []byte
}

// AppendJSON appends the message as a JSON object.
func (e *Exported) AppendJSON(b []byte) []byte {
	b = format.AppendID(append(b, `{"id":"`...), e.ID)
	b = append(append(append(b, `","state":"`...), e.State...), '"')
	if e.VisibleAtMs != 0 {
		b = append(format.AppendTime(append(b, `,"visibleAt":"`...), e.VisibleAtMs), '"')
	}
	if e.Provenance != nil {
		b = append(payloadEncoding.AppendEncode(append(b, `,"provenance":"`...), e.Provenance), '"')
	}
	return appendMessageJSON(b, &e.Delivery)
}
