package snapshot

import "github.com/spoolraft/spoolraft/fsm"

func appendSpool(dst []byte, s fsm.SpoolRecord, version uint32) []byte {
	dst = append(dst, recordSpool)
	dst = appendString(dst, s.Name)
	dst = appendBool(dst, s.Suspended)
	c := s.Quotas
	dst = appendUvarints(dst, c.MaxMessages, c.MaxDataBytes, c.MaxDedupKeys, c.MaxQueues, uint64(c.MaxRetentionSeconds))
	if version >= 9 {
		dst = appendUvarints(dst, c.MaxSchedules)
	}
	return dst
}

func (d *decoder) spool() fsm.SpoolRecord {
	s := fsm.SpoolRecord{
		Name:      d.String(fsm.MaxNameBytes),
		Suspended: d.Bool(),
		Quotas: fsm.Quotas{
			MaxMessages:         d.Uvarint(),
			MaxDataBytes:        d.Uvarint(),
			MaxDedupKeys:        d.Uvarint(),
			MaxQueues:           d.Uvarint(),
			MaxRetentionSeconds: d.Uint32(),
		},
	}
	if d.version >= 9 {
		s.Quotas.MaxSchedules = d.Uvarint()
	}
	return s
}
