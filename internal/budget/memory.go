package budget

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// These levels are percentages of the process's memory limit. Data that the process keeps in memory may
// use no more than fullPercent, because the garbage collector and requests in progress need the rest.
const (
	fullPercent     = 70
	resumePercent   = 65 // a full process stops being full below this level
	headroomPercent = 62 // below resumePercent, so that a process without headroom recovers from a brief peak
	criticalPercent = 85
	risePercent     = 5 // per second, beside a crowd of requests and apart from what Add reports
	stepPercent     = 5 // Add forces a garbage collection only once retained data has grown by at least this share of the limit
)

// The garbage collector aims below the limit by a margin. It does not count the program's global variables, and
// large allocations can exceed its aim before a collection ends.
const (
	marginPart     = 16
	maxMarginBytes = 4 << 20
)

// Memory tracks how much of a limit the process uses, as of the last garbage collection. It is
// safe for concurrent use. A nil Memory has no limit.
type Memory struct {
	limit int64
	live  func() int64

	ledger *ledger

	heap      atomic.Int64              // the last result of the live function
	used      atomic.Int64              // heap plus reserved, less lent, as of the last call of Look
	lent      atomic.Int64              // what requests have borrowed, and give back when stored data needs it
	looked    atomic.Pointer[time.Time] // the last call of Look
	reserved  atomic.Int64
	full      atomic.Bool
	watched   atomic.Bool  // some work depends on Headroom
	added     atomic.Int64 // bytes reported with Add since the last collection
	allowance atomic.Int64 // bytes that may be added before another collection is forced

	due       chan struct{}
	collected chan struct{}

	mu      sync.Mutex
	changed chan struct{}
	clients []func() int64
}

// Start sets the garbage collector's memory limit, and returns a Memory that tracks the process's usage
// until the process exits. It returns nil if there is no limit.
func Start(l Limit) *Memory {
	if l.Size <= 0 {
		return nil
	}
	m := New(int64(l.Size), live)
	debug.SetMemoryLimit(m.limit - m.margin())
	m.afterCollection()
	go m.run()
	return m
}

// New returns a Memory that measures usage by calling the live function. It measures once immediately, and
// again in each call of [Memory.Look].
func New(limit int64, live func() int64) *Memory {
	m := &Memory{limit: limit, live: live, ledger: newLedger(limit), due: make(chan struct{}, 1), collected: make(chan struct{}, 1), changed: make(chan struct{})}
	m.looked.Store(new(time.Now()))
	m.Look()
	return m
}

// Limit returns the limit in bytes, or 0 if there is none.
func (m *Memory) Limit() int64 {
	if m == nil {
		return 0
	}
	return m.limit
}

// Share returns min(limit/part, most), where limit is the memory limit. If there is no limit, it returns
// most.
func (m *Memory) Share(part, most int64) int64 {
	if m == nil {
		return most
	}
	return min(most, m.limit/part)
}

func (m *Memory) margin() int64 { return m.Share(marginPart, maxMarginBytes) }

// MakeRoom collects garbage if one large allocation would otherwise take the process beyond its limit. Go would
// allocate first, and collect afterward.
func (m *Memory) MakeRoom(bytes int64) {
	if m != nil && bytes > m.margin() && occupied()+bytes > m.limit-m.margin() {
		runtime.GC()
	}
}

// Used returns the bytes in use, including reserved ones, but without those of [Memory.Lent].
func (m *Memory) Used() int64 {
	if m == nil {
		return 0
	}
	return m.used.Load()
}

// Lent returns the free memory that requests have borrowed, as of the last garbage collection. It does not make
// the process full, because they give it back as stored data grows.
func (m *Memory) Lent() int64 {
	if m == nil {
		return 0
	}
	return m.lent.Load()
}

// CountClients adds the result of a function to that of [Memory.Clients].
func (m *Memory) CountClients(bytes func() int64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clients = append(m.clients, bytes)
}

// Clients returns an estimate of the memory that connections and requests take now.
func (m *Memory) Clients() int64 {
	if m == nil {
		return 0
	}
	holds := m.Totals()
	total := holds.Strangers + holds.Keys
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, bytes := range m.clients {
		total += bytes()
	}
	return total
}

// Full reports whether the process should stop retaining more data.
func (m *Memory) Full() bool { return m != nil && m.full.Load() }

// Headroom returns how many more bytes may be used by work that can wait, such as reading ahead from
// another system. It reaches 0 before the process is full, so that such work causes no refusal of other work.
// It asks for a new measurement if enough was added since the last one to use up the result.
func (m *Memory) Headroom() int64 {
	if m == nil {
		return math.MaxInt64
	}
	m.watched.Store(true)
	headroom := m.limit/100*headroomPercent - m.used.Load()
	if mayBeUsedUp := headroom > 0 && m.added.Load() >= max(headroom, m.limit/100); mayBeUsedUp {
		notify(m.due)
	}
	return headroom
}

// Critical reports whether the live heap alone almost fills the limit. It does not count the memory that
// [Memory.Reserve] has set aside for later allocations.
func (m *Memory) Critical() bool { return m != nil && IsCritical(m.heap.Load(), m.limit) }

// IsFull is like [Memory.Full] for another process, given that process's usage and limit. The last
// argument says whether the process was full before. A full process stays full until its usage falls below
// resumePercent of the limit.
func IsFull(used, limit int64, was bool) bool {
	return used > limit/100*fullPercent || was && used >= limit/100*resumePercent
}

// IsCritical reports whether the used bytes leave almost nothing of the limit free.
func IsCritical(used, limit int64) bool { return UntilCritical(used, limit) < 0 }

// UntilCritical returns how many more bytes may be used before [IsCritical] reports true.
func UntilCritical(used, limit int64) int64 { return limit/100*criticalPercent - used }

// Margin returns how many bytes lie between the level at which a process is full and the critical one.
func Margin(limit int64) int64 { return limit / 100 * (criticalPercent - fullPercent) }

// Changed returns a channel that is closed when the result of [Memory.Full] changes.
func (m *Memory) Changed() <-chan struct{} {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

// Add reports that the process retains the given number of additional bytes. The garbage collector
// might not run before they fill the limit, so Add forces a collection once enough have been added.
func (m *Memory) Add(bytes int64) {
	if m != nil && m.added.Add(bytes) >= m.allowance.Load() {
		notify(m.due)
	}
}

// Reserve adds the given number of bytes, which may be negative, to the memory that counts as used.
// Callers reserve memory that they may have to allocate later and cannot refuse then, such as the state
// that a stored message needs once it is leased.
func (m *Memory) Reserve(bytes int64) {
	if m != nil && bytes != 0 {
		m.reserved.Add(bytes)
		m.Add(bytes)
	}
}

// Look updates the usage figures with the result of the last garbage collection.
func (m *Memory) Look() {
	added := max(m.added.Swap(0), 0)
	m.heap.Store(m.live())
	taken, at := m.heap.Load()+m.reserved.Load(), m.limit/100
	loan := m.ledger.resize(at*fullPercent-taken, at*resumePercent)
	// Requests that do not merely wait can take minutes to end, so they may fill only the gap up to the critical level.
	used := max(taken-min(loan.bytes, loan.yielding+at*(criticalPercent-fullPercent)), 0)
	now := time.Now()
	elapsed := now.Sub(*m.looked.Swap(&now))
	crowded := loan.strained || m.Clients() > m.ledger.assured
	if crowded { // A collection also marks what a crowd of requests has allocated and dropped while it ran.
		dataAndLog := 2 * added
		unreported := int64(float64(at*risePercent) * elapsed.Seconds())
		used = min(used, m.used.Load()+dataAndLog+unreported)
	}
	m.lent.Store(taken - used)
	m.used.Store(used)
	was := m.full.Load()
	full := IsFull(used, m.limit, was)
	next := at * fullPercent
	if full {
		next = at * criticalPercent
	}
	m.allowance.Store(max(next-taken, at*stepPercent))
	if full == was {
		return
	}
	m.full.Store(full)
	m.mu.Lock()
	close(m.changed)
	m.changed = make(chan struct{})
	m.mu.Unlock()
}

// run measures after each garbage collection, and forces one when it is due.
func (m *Memory) run() {
	var pace collectionPace
	for {
		var again <-chan time.Time
		if m.Full() || m.watched.Load() && m.Headroom() <= 0 { // Work is refused or waits, so nothing else may cause a collection.
			again = time.After(pace.pause())
		} else {
			pace.hurry()
		}
		select {
		case <-m.collected:
		case <-m.due:
			runtime.GC()
		case <-again:
			begun := time.Now()
			runtime.GC()
			pace.collected(time.Since(begun))
		}
		before := m.Used()
		m.Look()
		if mayBePeak := m.Used() > before+m.limit/100; mayBePeak { // It must not outlast the requests that caused it.
			pace.hurry()
		}
	}
}

// afterCollection arranges for m.collected to be signaled after each garbage collection. It does so by
// attaching a cleanup function to an unreachable object.
func (m *Memory) afterCollection() {
	type unreachable struct{ _ [4]*byte }
	runtime.AddCleanup(new(unreachable), func(m *Memory) {
		notify(m.collected)
		m.afterCollection()
	}, m)
}

func notify(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// live returns the memory that a garbage collection cannot free: the heap that the last collection marked,
// plus the runtime's own memory that counts toward the limit.
func live() int64 {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
	}
	metrics.Read(samples)
	marked, beside := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	for _, heap := range samples[2:] {
		beside -= min(heap.Value.Uint64(), beside)
	}
	return int64(marked + beside)
}

// occupied returns the memory that the runtime cannot reuse or release before the next garbage collection.
func occupied() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64() - samples[2].Value.Uint64())
}
