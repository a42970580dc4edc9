package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/backlog"
	"github.com/spoolraft/spoolraft/cluster/internal/capacity"
	"github.com/spoolraft/spoolraft/cluster/internal/lifecycle"
	"github.com/spoolraft/spoolraft/cluster/internal/mesh"
	"github.com/spoolraft/spoolraft/cluster/internal/peer"
	"github.com/spoolraft/spoolraft/cluster/internal/raftview"
	"github.com/spoolraft/spoolraft/cluster/internal/replica"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/throttle"
)

// scrubIntervals is the shortest time between two passes of the scrubber, as a multiple of
// [Config.Interval]. The scrubber rereads stored data in the background to find damage.
const scrubIntervals = 60

// Config holds what a [Repairer] needs from its node.
type Config struct {
	Replica   *replica.Replica
	Store     *storage.Directory
	Raft      *raftview.View
	Mesh      *mesh.Mesh
	Disk      *capacity.Disk
	Tasks     *lifecycle.Tasks
	ScrubRate int64         // in bytes per second; a negative rate disables scrubbing
	Interval  time.Duration // how often the state of the payload files is checked
	Log       *slog.Logger

	Propose func(context.Context, []fsm.Command) []fsm.Outcome
	Ready   func() error // returns nil once the node has caught up with the log and can serve requests
}

// Repairer keeps this node's payload files complete. It checks them for damage, fetches missing or damaged
// payloads from other nodes, and reports the payloads that no node can supply. It also checks the snapshot
// and the log for damage.
type Repairer struct {
	cfg     Config
	fetcher *fetcher

	counters backlog.Counters
	urgent   chan struct{} // a semaphore for the fetches that a client waits for
	noSpace  throttle.Log
	keptLog  throttle.Log
}

// New returns a repairer.
func New(cfg Config) *Repairer {
	r := &Repairer{cfg: cfg, urgent: make(chan struct{}, maxUrgentFetches)}
	r.fetcher = &fetcher{
		raft: cfg.Raft, mesh: cfg.Mesh, applied: cfg.Replica.AppliedIndex, spares: r.spares,
		links: make(map[member.ID]*peer.Link),
	}
	return r
}

// Counters returns the totals of scrubbing and repair, for the metrics.
func (r *Repairer) Counters() *backlog.Counters { return &r.counters }

// Run checks the node's files for damage, and repairs missing or damaged payloads, until stop is closed.
func (r *Repairer) Run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	image := func() *fsm.Image { return r.cfg.Replica.Shared().Image() }
	var loops sync.WaitGroup
	loops.Go(func() {
		(&backlog.Repairer{
			Store: r.cfg.Replica.Payloads(), Image: image, Peers: r.fetcher, HasRoom: r.hasSpace, Interval: r.cfg.Interval, Counters: &r.counters, Log: r.cfg.Log,
		}).Run(ctx)
	})
	scrub := sync.OnceFunc(func() {
		loops.Go(func() {
			(&backlog.Scrubber{
				Image: image, Next: r.cfg.Replica.NextStored, Rate: r.cfg.ScrubRate, Interval: scrubIntervals * r.cfg.Interval, Counters: &r.counters,
			}).Run(ctx)
		})
		loops.Go(func() { r.scrubRaftFiles(stop) })
	})
	var reported backlog.Health
	lifecycle.Every(r.cfg.Interval, stop, func() {
		// Start scrubbing (the background check of stored files) only after the log has been applied. Until then,
		// the state machine may still hold messages that later entries remove. This node never fetched the
		// payloads of those messages, so the check would report them as missing.
		if r.cfg.ScrubRate > 0 && r.cfg.Ready() == nil {
			scrub()
		}
		health := r.cfg.Replica.Payloads().Health()
		r.report(reported, health)
		reported = health
	})
	cancel()
	r.fetcher.close()
	loops.Wait()
}

// scrubRaftFiles repeatedly checks the snapshot and the log, at the configured scrub rate.
func (r *Repairer) scrubRaftFiles(stop <-chan struct{}) {
	pause := func(d time.Duration) bool {
		select {
		case <-time.After(d):
			return true
		case <-stop:
			return false
		}
	}
	for pause(scrubIntervals * r.cfg.Interval) {
		r.cfg.Store.Scrub(r.cfg.Replica.AppliedIndex(), func(bytes int64) bool {
			return pause(time.Duration(bytes) * time.Second / time.Duration(r.cfg.ScrubRate))
		})
	}
}

// hasSpace reports whether the disk has space for fetched payloads. A node keeps some disk space free (the
// reserve) for the log, snapshots and compaction. Fetching may use half of that reserve. That limit leaves
// enough space if the other members have disks of the same size, because they hold the same payloads and
// keep the same reserve.
func (r *Repairer) hasSpace() bool {
	free, err := r.cfg.Disk.MeasureFree()
	if needed := r.cfg.Disk.ReservedBytes() / 2; err == nil && free < needed {
		if r.cfg.Replica.Payloads().Health().MissingBytes > 0 && r.noSpace.Allow(time.Minute) {
			r.cfg.Log.Warn("the disk is too full to fetch the missing payloads; waiting for space. If this lasts, free space on the disk or enlarge it", "freeBytes", free, "neededBytes", needed)
		}
		return false
	}
	return true
}

// report logs the changes of the store's health.
func (r *Repairer) report(was, now backlog.Health) {
	switch {
	case was.MissingBytes == 0 && now.MissingBytes > 0:
		r.cfg.Log.Info("fetching payloads from other nodes", "bytes", now.MissingBytes)
	case was.Partial && !now.Partial:
		r.cfg.Log.Info("finished fetching payloads from other nodes")
	}
	if now.Unavailable.Count > was.Unavailable.Count && now.MissingBytes == 0 {
		r.cfg.Log.Warn(r.describeUnavailable(now.Unavailable))
	}
	if now.Lost.Count > was.Lost.Count {
		r.cfg.Log.Error(r.describeLost(now.Lost))
	}
}

// Warnings returns the warnings for the cluster's status. The warnings name the messages that cannot be
// delivered, and any voter that cannot catch up because the payloads of those messages are missing.
func (r *Repairer) Warnings() (texts []string) {
	health := r.cfg.Replica.Payloads().Health()
	if health.Unavailable.Count > 0 {
		texts = append(texts, r.describeUnavailable(health.Unavailable))
	}
	if health.Lost.Count > 0 {
		texts = append(texts, r.describeLost(health.Lost))
	}
	return texts
}

func (r *Repairer) describeUnavailable(t backlog.Tally) string {
	return "no reachable node has a good copy of the payload of " + r.name(t) + ". Delivery waits for a copy: bring back the nodes that are down"
}

func (r *Repairer) describeLost(t backlog.Tally) string {
	text := "no node has a good copy of the payload of " + r.name(t) + ". Such a message is never delivered: send it again and discard it"
	if slices.ContainsFunc(t.Named, fsm.MessageID.IsOutput) {
		text += ". Such a result cannot be read, and is reported until it expires"
	}
	return text
}

func (r *Repairer) name(t backlog.Tally) string {
	names := make([]string, len(t.Named))
	for i, id := range t.Named {
		switch spool, name := r.cfg.Replica.QueueOf(id); {
		case id.IsOutput():
			names[i] = fmt.Sprintf("a result or progress report in %s/%s", spool, name)
		case !r.cfg.Replica.IsShared(id):
			names[i] = fmt.Sprintf("message %s in %s/%s", id, spool, name)
		case name == "":
			names[i] = fmt.Sprintf("message %s of a deleted topic (in every queue that has it)", id)
		default:
			names[i] = fmt.Sprintf("message %s of the topic %s/%s (in every queue that has it)", id, spool, name)
		}
	}
	text := strings.Join(names, ", ")
	if more := t.Count - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// Status describes the payloads that this node lacks. The node reports this status to its peers.
func (r *Repairer) Status() mesh.PayloadStatus {
	h := r.cfg.Replica.Payloads().Health()
	return mesh.PayloadStatus{
		MissingBytes: h.MissingBytes, PartialPayloads: h.Partial, UnavailablePayloads: h.Unavailable.Count,
		RepairFails: h.Unrepaired > 0,
	}
}

// Read fetches a payload that this node cannot read.
func (r *Repairer) Read(ctx context.Context, s fsm.Stored) (string, backlog.Outcome) {
	copies, outcomes := r.fetchNow(ctx, []fsm.Stored{s})
	if b, ok := copies[s.ID]; ok {
		return string(b), backlog.Found
	}
	return "", outcomes[s.ID]
}

// fetchNow fetches payloads that a request is waiting for. It does not repair their files, which happens
// separately. For each payload that it cannot obtain, outcomes gives the reason.
func (r *Repairer) fetchNow(ctx context.Context, want []fsm.Stored) (copies map[fsm.MessageID][]byte, outcomes map[fsm.MessageID]backlog.Outcome) {
	select {
	case r.urgent <- struct{}{}:
		defer func() { <-r.urgent }()
	case <-ctx.Done():
		return nil, nil
	}
	copies, outcomes = make(map[fsm.MessageID][]byte), make(map[fsm.MessageID]backlog.Outcome)
	var own fsm.PlaceReader
	for i, c := range r.fetcher.Fetch(ctx, want) {
		id := want[i].ID
		if c.Outcome == backlog.Found {
			copies[id] = c.Bytes
			continue
		}
		// No peer supplied the payload, so read this node's own copy again. An error other than damage leaves the outcome
		// pending, because such an error may be temporary and does not prove that the copy is bad.
		if b, err := own.Check(&want[i].Placed); err == nil {
			copies[id] = slices.Clone(b)
		} else if errors.Is(err, fsm.ErrBadCopy) {
			outcomes[id] = c.Outcome
		} else {
			outcomes[id] = backlog.Pending
		}
	}
	return copies, outcomes
}
