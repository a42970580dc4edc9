package peer

import (
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/health"
	"github.com/spoolraft/spoolraft/cluster/member"
)

// A request measures its link only if it is this large and was under way for this long. Distance and TCP's
// slow start can explain a shorter time.
const (
	saturatingBytes = 128 << 10
	saturatedAfter  = 2500 * time.Millisecond
)

// measureLink records the transfer of a request to a follower. The time before the previous response does not
// count, because the request may have waited for the link or for the follower's disk.
func (t *Transport) measureLink(to member.ID, bytes int, sent, previousResponse, arrived time.Time) {
	if bytes < saturatingBytes || arrived.Sub(sent) < saturatedAfter {
		return
	}
	meter, _ := t.bandwidths.LoadOrStore(to, new(health.Meter))
	took := max(min(arrived.Sub(sent), arrived.Sub(previousResponse)), 0)
	meter.(*health.Meter).Record(time.Now(), took, bytes)
}

// Bandwidth returns the bytes per second that the link to a follower carries, or 0 if entries have not
// recently had to wait for it.
func (t *Transport) Bandwidth(id member.ID) int {
	meter, measured := t.bandwidths.Load(id)
	if !measured {
		return 0
	}
	return meter.(*health.Meter).BytesPerSecond(time.Now())
}
