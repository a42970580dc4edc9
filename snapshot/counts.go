package snapshot

import "fmt"

// counts holds the number of snapshot records of each kind. The snapshot's last block stores these
// numbers.
type counts struct {
	spools, queues, messages, claims   uint64
	channels, channelClaims, documents uint64 // documents counts the records of connectors, API keys, key stores and topics
	marks, receipts, calls             uint64
	results                            uint64 // finished messages and outputs
}

func (n counts) String() string {
	s := fmt.Sprintf("%d spools, %d queues, %d messages and %d remembered keys", n.spools, n.queues, n.messages, n.claims)
	if n.channels+n.channelClaims+n.documents > 0 {
		s += fmt.Sprintf(", %d channels with %d claims, and %d other documents", n.channels, n.channelClaims, n.documents)
	}
	if n.marks > 0 {
		s += fmt.Sprintf(", %d marks", n.marks)
	}
	if n.receipts > 0 {
		s += fmt.Sprintf(", %d receipts", n.receipts)
	}
	if n.calls > 0 {
		s += fmt.Sprintf(", %d calls", n.calls)
	}
	if n.results > 0 {
		s += fmt.Sprintf(", %d records of results", n.results)
	}
	return s
}

func appendEnd(dst []byte, n counts, version uint32) []byte {
	dst = appendUvarints(dst, n.spools, n.queues, n.messages, n.claims)
	if version >= 2 {
		dst = appendUvarints(dst, n.channels, n.channelClaims, n.documents)
	}
	if version >= 4 {
		dst = appendUvarints(dst, n.receipts)
	}
	if version >= 9 {
		dst = appendUvarints(dst, n.calls)
	}
	if version >= 10 {
		dst = appendUvarints(dst, n.results)
	}
	if n.marks > 0 {
		dst = appendUvarints(dst, n.marks)
	}
	return dst
}

func (d *decoder) counts() counts {
	n := counts{spools: d.Uvarint(), queues: d.Uvarint(), messages: d.Uvarint(), claims: d.Uvarint()}
	if d.version >= 2 {
		n.channels, n.channelClaims, n.documents = d.Uvarint(), d.Uvarint(), d.Uvarint()
	}
	if d.version >= 4 {
		n.receipts = d.Uvarint()
	}
	if d.version >= 9 {
		n.calls = d.Uvarint()
	}
	if d.version >= 10 {
		n.results = d.Uvarint()
	}
	if d.version >= 3 && len(d.Rest) > 0 {
		if n.marks = d.Uvarint(); n.marks == 0 {
			d.Fail()
		}
	}
	return n
}
