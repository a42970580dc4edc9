package membership

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// applicationLife is how long a join request stays valid unless the node repeats it.
const applicationLife = 5 * time.Second

// applicants tracks the nodes that have asked this node to add them to the cluster.
type applicants struct {
	mu       sync.Mutex
	waiting  map[member.ID]time.Time // the time of each node's last request
	rejected map[member.ID]time.Time // when each rejection was last logged
}

func newApplicants() *applicants {
	return &applicants{waiting: make(map[member.ID]time.Time), rejected: make(map[member.ID]time.Time)}
}

func (a *applicants) add(id member.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting[id] = time.Now()
}

// current returns the nodes whose join requests have not expired.
func (a *applicants) current() []member.ID {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.waiting, func(_ member.ID, at time.Time) bool { return time.Since(at) > applicationLife })
	return slices.Sorted(maps.Keys(a.waiting))
}

// clear forgets the nodes that are waiting to join the cluster. They will repeat their requests at the
// next leader.
func (a *applicants) clear() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.waiting)
}

// drop forgets a removed member, so that its old request does not add it again.
func (a *applicants) drop(id member.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, id)
}

// shouldLogRejection reports whether a node's rejection has not been logged recently.
func (a *applicants) shouldLogRejection(id member.ID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.rejected, func(_ member.ID, at time.Time) bool { return time.Since(at) > time.Minute })
	if _, recently := a.rejected[id]; recently {
		return false
	}
	a.rejected[id] = time.Now()
	return true
}
