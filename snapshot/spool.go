package snapshot

import "github.com/spoolraft/spoolraft/fsm"

func appendSpool(dst []byte, s fsm.SpoolRecord, version uint32) []byte {
	dst = append(dst, recordSpool)
	dst = appendString(dst, s.Name)
	dst = appendBool(dst, s.Suspended)
	c := s.Caps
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
		Caps: fsm.Caps{
			MaxMessages:         d.Uvarint(),
			MaxDataBytes:        d.Uvarint(),
			MaxDedupKeys:        d.Uvarint(),
			MaxQueues:           d.Uvarint(),
			MaxRetentionSeconds: d.Uint32(),
		},
	}
	if d.version >= 9 {
		s.Caps.MaxSchedules = d.Uvarint()
	}
	return s
}
