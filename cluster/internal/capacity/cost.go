package capacity

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/propose"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/budget"
)

// logItemBytes is the approximate size of a send in the log, without its data.
const logItemBytes = 64

// Cost estimates what a command takes on each node if its messages go to the given number of queues. On
// disk, that is its log entry, its payloads and its records in a snapshot. Payloads do not count as memory,
// because they move to disk.
func (c *Monitor) Cost(cmd *fsm.Command, copies int) propose.Cost {
	data, messages := cmd.DataBytes(), max(cmd.Len(), len(cmd.Sends()))
	stored := min(copies*data, messages*fsm.MaxCopiesBytes, data) // The copies of a publish share its payload.
	records := copies * max(cmd.Footprint()-data, 0)
	return propose.Cost{Disk: int64(data + stored + records + messages*(logItemBytes+copies*len(cmd.Topic))), Memory: int64(records)}
}

// room is a number of bytes that a member has for some purpose.
type room struct {
	member member.ID
	bytes  int64
}

var unlimited = room{bytes: math.MaxInt64 / 2}

func (r room) least(other room) room {
	if other.bytes < r.bytes {
		return other
	}
	return r
}

// limits holds what the cluster has room for, according to the last measurements.
type limits struct {
	disk   diskRoom
	memory room // for the commands under way
	keys   room // for all deduplication keys

	memoryMargin margin         // of the member with the least memory left
	full         []fsm.FullNode // at most one for the memory, and then at most one for the disk
}

// diskRoom is the result of [diskSpace.room] for one member.
type diskRoom struct {
	room
	margin margin
	spent  int64 // the value of [Disk.spent] at the measurement
}

var unlimitedDisk = diskRoom{room: unlimited, margin: margin{unlimited.bytes, unlimited.bytes}}

// marginAt returns the margin once [Disk.spent] has reached the given value.
func (r diskRoom) marginAt(spent int64) margin {
	return newMargin(r.margin.size, r.margin.left-(spent-r.spent))
}

// minMemoryRoom is the room for commands under way that even the smallest node has when it becomes full.
// Beyond that point, [Monitor.Judge] decides.
const minMemoryRoom = 8 << 20

// Lacking returns the refusal of a command that does not fit beside the others that are under way, or nil. It takes the
// command's own cost, and that of all of them, including this one.
func (c *Monitor) Lacking(cmd *fsm.Command, own, underWay propose.Cost) *Refusal {
	var lack Shortage
	var fitsAlone bool
	switch l, data := c.limits.Load(), int64(cmd.DataBytes()); {
	case c.cfg.Disk.spent.Load()-l.disk.spent+underWay.Disk > l.disk.bytes:
		lack = Shortage{Resource: DiskSpace, Node: l.disk.member.Node()}
		fitsAlone = own.Disk <= l.disk.bytes
	case underWay.Memory+data > l.memory.bytes:
		lack = Shortage{Resource: Memory, Node: l.memory.member.Node()}
		fitsAlone = own.Memory+data <= l.memory.bytes
	default:
		return nil
	}
	s := c.shortageOf(lack.Resource)
	if s == nil { // A retry finds room, or a measurement that says who is the cause.
		return lack.refusal(fitsAlone)
	}
	withinShare := cmd.Adds() // It has passed [Monitor.Judge].
	return lack.refusal(withinShare && s.mayRecover())
}

func (c *Monitor) measureLimits() *limits {
	l := &limits{disk: c.quorumsDisk(), memory: unlimited, keys: unlimited, full: c.fullNodes()}
	leastLeft := unlimited.bytes
	count := func(id member.ID, used, limit int64) {
		if limit > 0 {
			left := budget.UntilCritical(used, limit)
			if left < leastLeft {
				leastLeft = left
				l.memoryMargin = newMargin(budget.Margin(limit), left)
			}
			l.memory = l.memory.least(room{id, max(left, minMemoryRoom)})
			l.keys = l.keys.least(room{id, keysShare(limit)})
		}
	}
	count(c.cfg.Raft.Self(), c.cfg.Memory.Used(), c.cfg.Memory.Limit())
	for _, id := range c.cfg.Raft.Peers() {
		if v, up := c.cfg.Mesh.View(id); up {
			count(id, v.MemoryUsed, v.Memory)
		} else {
			count(id, c.cfg.Memory.Used(), c.cfg.MemoryLimit(id))
		}
	}
	l.memoryMargin = c.peaks.filter(l.memoryMargin, time.Now())
	return l
}

// quorumsDisk returns the fullest disk in the quorum that has the most room.
func (c *Monitor) quorumsDisk() diskRoom {
	d, voters := c.cfg.Disk, c.cfg.Raft.PeerVoters()
	spent := d.measured.Load()
	roomOn := func(id member.ID, s diskSpace) diskRoom {
		if s.free == 0 && s.size == 0 { // The disk could not be measured.
			return unlimitedDisk
		}
		return diskRoom{room{id, s.room()}, s.margin(), spent}
	}
	own := *d.space.Load()
	rooms := []diskRoom{roomOn(c.cfg.Raft.Self(), own)}
	for _, id := range voters {
		switch v, up := c.cfg.Mesh.View(id); {
		case !up:
		case v.Knows >= fsm.DiskNeeds:
			rooms = append(rooms, roomOn(id, diskSpace{v.DiskFree, v.Disk, own.minFree, v.DiskReserve, v.DiskSnapshot, v.DiskWritten}))
		default: // Its next snapshot may need all of its reserve, so it has no margin.
			estimated := roomOn(id, diskSpace{v.DiskFree, v.Disk, own.minFree, own.kept, own.snapshot, 0})
			estimated.margin = newMargin(0, 0)
			rooms = append(rooms, estimated)
		}
	}
	slices.SortStableFunc(rooms, func(a, b diskRoom) int { return cmp.Compare(b.bytes, a.bytes) })
	return rooms[min((len(voters)+1)/2, len(rooms)-1)]
}
