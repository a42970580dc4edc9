package fsm

// These are the typical sizes of the parts of a snapshot, without payloads and names.
const (
	savedMessageBytes  = 34
	savedGroupBytes    = 22 // more for a message or a finished message that has a group
	savedTurnBytes     = 8  // more for a message that has a tenant
	savedKeyBytes      = 28
	savedFinishedBytes = 38
	savedOutputBytes   = 32
)

// recordBytes estimates how much of a snapshot the queue takes, without payloads.
func (q *queue) recordBytes() int64 {
	bytes := q.messages.len()*savedMessageBytes + int(q.keyCount())*savedKeyBytes
	bytes += q.groups.members.count * savedGroupBytes
	bytes += q.tenants.messages*savedTurnBytes + q.tenants.nameBytes
	if a := q.archive; q.keepsResults() {
		bytes += a.rows.Len()*savedFinishedBytes + a.byGroup.Len()*savedGroupBytes + a.textBytes
		bytes += a.outputs.numbers.Len() * savedOutputBytes
	}
	return int64(bytes)
}

// RecordBytes estimates how much of a snapshot the messages, kept results and deduplication keys take, without payloads.
func (m *Machine) RecordBytes() int64 {
	bytes := m.records
	for _, ch := range m.channels.Values() {
		bytes += int64(ch.claims.byKey.Len()) * savedKeyBytes
	}
	return bytes
}
