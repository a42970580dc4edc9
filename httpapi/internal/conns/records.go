package conns

import "encoding/binary"

// recordHeaderBytes is the length of the header of a TLS record. Its last two bytes give the length of the rest.
const recordHeaderBytes = 5

// records finds the ends of the TLS records in the bytes that a connection reads.
type records struct {
	header  [recordHeaderBytes]byte
	arrived int // the bytes of the incomplete record, including its header
}

// complete takes the next bytes, and returns the total length of the records that they complete.
func (r *records) complete(read []byte) (bytes int) {
	for len(read) > 0 {
		if r.arrived < recordHeaderBytes {
			copy(r.header[r.arrived:], read)
		}
		// While the header is incomplete, this length is wrong, but still more than has arrived.
		length := recordHeaderBytes + int(binary.BigEndian.Uint16(r.header[recordHeaderBytes-2:]))
		taken := min(len(read), length-r.arrived)
		read = read[taken:]
		r.arrived += taken
		if r.arrived == length {
			bytes += length
			r.arrived = 0
		}
	}
	return bytes
}
