package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

// format is the version of the file format.
const format = 1

// Header holds the parameters of a run, which are enough to repeat it.
type Header struct {
	Format      int       `json:"format"`
	Seed        uint64    `json:"seed"`
	Workload    string    `json:"workload"`
	Faults      []string  `json:"faults"`
	Deploy      string    `json:"deploy"`
	Plant       string    `json:"plant,omitempty"` // the bug that was put into the server on purpose to test the checkers, if any
	Nodes       []string  `json:"nodes"`
	Concurrency int       `json:"concurrency"`
	Rate        int       `json:"rate"`
	TimeMs      int64     `json:"timeMs"`
	EveryMs     int64     `json:"everyMs"`
	StartedAt   time.Time `json:"startedAt"`
	// ClockToleranceMs is how far the run's faults may shift the timestamps of the cluster's Raft log entries
	// away from real time. The checkers allow for this difference.
	ClockToleranceMs int64 `json:"clockToleranceMs"`
	MaxMessages      int   `json:"maxMessages,omitempty"` // the cluster's message quota; 0 if unlimited

	Messages      int     `json:"messages,omitempty"`      // the number of messages after which the run ends; 0 if it ends after TimeMs
	DropResponses float64 `json:"dropResponses,omitempty"` // the share of responses dropped throughout the run

	LinkDelay    time.Duration `json:"linkDelayNs,omitempty"`  // one-way latency between nodes
	FsyncDelay   time.Duration `json:"fsyncDelayNs,omitempty"` // the maximum delay of an fsync
	BacklogBytes int64         `json:"backlogBytes,omitempty"` // the size of the backlog that the workload maintains
	DiskBytes    int64         `json:"diskBytes,omitempty"`    // the size of each node's disk; 0 if effectively unlimited
}

// Fault is one injected fault, from its start to its end.
type Fault struct {
	Name   string `json:"name"`
	Target string `json:"target,omitempty"` // the affected nodes or link
	Detail string `json:"detail,omitempty"`
	Start  int64  `json:"start"`
	Struck int64  `json:"struck,omitempty"` // the time by which the fault had taken effect
	End    int64  `json:"end"`
	Error  string `json:"error,omitempty"`
	Broken string `json:"broken,omitempty"` // a guarantee that the cluster violated during this fault, if any
}

// Phase marks the start of a phase of the run.
type Phase struct {
	Name string `json:"name"`
	At   int64  `json:"at"`
}

// These are the phases of a run, in order.
const (
	PhaseRun   = "run"
	PhaseHeal  = "heal"
	PhaseRetry = "retry"
	PhaseRead  = "read"
	PhaseDrain = "drain"
	PhaseEnd   = "end"
)

// History is a whole run in memory. Ops is sorted by id, and therefore by start time.
type History struct {
	Header Header
	Ops    []*Op
	Faults []Fault
	Phases []Phase
	// Digests holds the state hashes that the nodes reported, unsorted. Logs holds the nodes' Raft logs, which
	// are loaded from separate files in the run's directory.
	Digests []Digest
	Logs    []*NodeLog
}

// Op returns the operation with the given id, or nil.
func (h *History) Op(id int64) *Op {
	i, ok := slices.BinarySearchFunc(h.Ops, id, func(o *Op, id int64) int { return int(o.ID - id) })
	if !ok {
		return nil
	}
	return h.Ops[i]
}

// PhaseStart returns the start time of the phase. It returns false if the run never reached the
// phase.
func (h *History) PhaseStart(name string) (at int64, ok bool) {
	for _, p := range h.Phases {
		if p.Name == name {
			return p.At, true
		}
	}
	return 0, false
}

// line is one line of the file: exactly one field is set.
type line struct {
	Header *Header `json:"header,omitempty"`
	Op     *Op     `json:"op,omitempty"`
	Fault  *Fault  `json:"fault,omitempty"`
	Phase  *Phase  `json:"phase,omitempty"`
	Digest *Digest `json:"digest,omitempty"`
}

// Recorder writes a history during a run. It is safe for concurrent use. Write errors are
// returned by Close.
type Recorder struct {
	started time.Time

	mu   sync.Mutex
	last int64
	out  *bufio.Writer
	file io.Closer
	err  error
}

// Create creates the history file, writes the header and starts the run's clock.
func Create(path string, h Header) (*Recorder, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, fmt.Errorf("create history: %w", err)
	}
	r := &Recorder{started: time.Now(), out: bufio.NewWriterSize(f, 1<<16), file: f}
	h.Format = format
	h.StartedAt = r.started.UTC()
	r.write(line{Header: &h})
	return r, nil
}

// Now returns the nanoseconds since the start of the run.
func (r *Recorder) Now() int64 { return int64(time.Since(r.started)) }

// Begin assigns the operation's id and start time.
func (r *Recorder) Begin(o *Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last++
	o.ID = r.last
	o.Start = r.Now()
}

// End sets the operation's end time and writes the operation.
func (r *Recorder) End(o *Op) {
	o.End = r.Now()
	r.write(line{Op: o})
}

// Fault writes a fault that has ended.
func (r *Recorder) Fault(f Fault) { r.write(line{Fault: &f}) }

// Digest writes a digest of a node's state, with the current time.
func (r *Recorder) Digest(d Digest) {
	d.At = r.Now()
	r.write(line{Digest: &d})
}

// Phase marks the beginning of a phase.
func (r *Recorder) Phase(name string) { r.write(line{Phase: &Phase{Name: name, At: r.Now()}}) }

func (r *Recorder) write(l line) {
	b, err := json.Marshal(l)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		_, err = r.out.Write(append(b, '\n'))
	}
	r.err = errors.Join(r.err, err)
}

// Close flushes and closes the file, and returns any errors that occurred during the recording.
func (r *Recorder) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := errors.Join(r.err, r.out.Flush(), r.file.Close()); err != nil {
		return fmt.Errorf("write history: %w", err)
	}
	return nil
}

// Load reads a history file. It ignores a truncated last line, which a killed run can leave
// behind. Any other damage is an error.
func Load(path string) (*History, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open history: %w", err)
	}
	defer f.Close()
	h, err := read(f)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return h, nil
}

// read is like Load, but reads from an io.Reader.
func read(in io.Reader) (*History, error) {
	h := &History{}
	r := bufio.NewReaderSize(in, 1<<16)
	for n := 1; ; n++ {
		text, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		var l line
		if err := json.Unmarshal(text, &l); err != nil {
			return nil, fmt.Errorf("line %d: %w", n, err)
		}
		if (n == 1) != (l.Header != nil) {
			return nil, fmt.Errorf("line %d: the header must be the first line and appear only once", n)
		}
		h.add(l)
	}
	if h.Header.Format != format {
		return nil, fmt.Errorf("format is %d, this harness reads %d", h.Header.Format, format)
	}
	slices.SortFunc(h.Ops, func(a, b *Op) int { return int(a.ID - b.ID) })
	slices.SortFunc(h.Faults, func(a, b Fault) int { return int(a.Start - b.Start) })
	return h, nil
}

func (h *History) add(l line) {
	switch {
	case l.Header != nil:
		h.Header = *l.Header
	case l.Op != nil:
		h.Ops = append(h.Ops, l.Op)
	case l.Fault != nil:
		h.Faults = append(h.Faults, *l.Fault)
	case l.Phase != nil:
		h.Phases = append(h.Phases, *l.Phase)
	case l.Digest != nil:
		h.Digests = append(h.Digests, *l.Digest)
	}
}
