package snapshot

import (
	"encoding/binary"

	"github.com/spoolraft/spoolraft/fsm"
)

const maxTrailRowBytes = 1 + 6*binary.MaxVarintLen64

func appendTrail(dst []byte, t *fsm.TrailRecord) []byte {
	return appendTrailRows(appendUvarints(dst, t.Since, t.CompleteFrom), t.Rows)
}

func appendTrailRows(dst []byte, rows []fsm.TrailRow) []byte {
	dst = appendUvarints(dst, uint64(len(rows)))
	for _, r := range rows {
		dst = appendUvarints(append(dst, byte(r.How)), r.First, r.Last, uint64(r.FromMs), uint64(r.ToMs), r.To.Queue, r.To.Message)
	}
	return dst
}

func (d *decoder) trail() fsm.TrailRecord {
	return fsm.TrailRecord{Since: d.Uvarint(), CompleteFrom: d.Uvarint(), Rows: d.trailRows()}
}

func (d *decoder) trailRows() (rows []fsm.TrailRow) {
	n, limit := d.Uvarint(), uint64(fsm.MaxTrailRows)
	if d.version >= 8 {
		limit += fsm.MaxOlderTrailRows
	}
	if n > limit {
		d.Fail()
	}
	for ; n > 0 && d.Err == nil; n-- {
		rows = append(rows, fsm.TrailRow{
			How: fsm.Ending(d.Byte()), First: d.Uvarint(), Last: d.Uvarint(), FromMs: d.Int63(), ToMs: d.Int63(), To: d.messageID(),
		})
	}
	return rows
}
