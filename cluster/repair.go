package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spoolraft/spoolraft/backlog"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/fsm"
)

// DefaultScrubRate is how many bytes of payloads a node checks per second by default.
const DefaultScrubRate = 4 << 20

// scrubIntervals is the shortest time between two passes of the scrubber, in ping intervals.
const scrubIntervals = 60

// payloadStatus is what a node tells its peers about the payloads that it lacks; see [backlog.Health].
type payloadStatus struct {
	MissingBytes        int64 `json:",omitempty"`
	PartialPayloads     bool  `json:",omitempty"`
	UnavailablePayloads int   `json:",omitempty"`

	Stranded *strandedVoter `json:",omitempty"` // used only in the leader's status
}

// repairer keeps this node's payload files complete: it scrubs them, fetches what is missing or
// damaged, and reports what cannot be had. It also scrubs the snapshot and the log.
type repairer struct {
	replica   *replica
	store     *storage.Directory
	fetcher   *fetcher
	raft      *raftView
	mesh      *mesh
	disk      *diskGuard
	tasks     *taskGroup
	handOver  func(context.Context, eligibility) error
	propose   func(context.Context, []fsm.Command) []fsm.Outcome
	ready     func() error
	scrubRate int64 // a negative rate disables scrubbing
	interval  time.Duration
	log       *slog.Logger

	counters backlog.Counters
	urgent   chan struct{} // a semaphore for the fetches that a client waits for
	stranded atomic.Pointer[strandedVoter]
	noRoom   logLimiter
	keptLog  logLimiter
}

func (r *repairer) run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	image := func() *fsm.Image { return r.replica.shared().Image() }
	var loops sync.WaitGroup
	loops.Go(func() {
		(&backlog.Repairer{
			Store: r.replica.backlog, Image: image, Peers: r.fetcher, HasRoom: r.hasRoom, Interval: r.interval, Counters: &r.counters, Log: r.log,
		}).Run(ctx)
	})
	scrub := sync.OnceFunc(func() {
		loops.Go(func() {
			(&backlog.Scrubber{
				Image: image, Next: r.replica.nextStored, Rate: r.scrubRate, Interval: scrubIntervals * r.interval, Counters: &r.counters,
			}).Run(ctx)
		})
		loops.Go(func() { r.scrubRaftFiles(stop) })
	})
	var told backlog.Health
	every(r.interval, stop, func() {
		// Scrub only after the log is applied. Until then, the state may have messages that
		// were removed before their payloads were fetched.
		if r.scrubRate > 0 && r.ready() == nil {
			scrub()
		}
		health := r.replica.backlog.Health()
		r.report(told, health)
		r.watchStranded()
		if told = health; health.MissingBytes > 0 && r.raft.serving() {
			if err := r.handOver(ctx, upToDate); err != nil && err != errNoSuccessor {
				r.log.Warn("cannot transfer leadership", "error", err)
			}
		}
	})
	cancel()
	r.fetcher.close()
	loops.Wait()
}

// scrubRaftFiles checks the snapshot and the log again and again, at the rate of the scrubber.
func (r *repairer) scrubRaftFiles(stop <-chan struct{}) {
	pause := func(d time.Duration) bool {
		select {
		case <-time.After(d):
			return true
		case <-stop:
			return false
		}
	}
	for pause(scrubIntervals * r.interval) {
		r.store.Scrub(r.replica.index.Load(), func(bytes int64) bool {
			return pause(time.Duration(bytes) * time.Second / time.Duration(r.scrubRate))
		})
	}
}

// hasRoom leaves half of the disk's reserve to the log, snapshots and compaction. A backlog that
// other members hold on equal disks never needs any of it.
func (r *repairer) hasRoom() bool {
	free, _, err := r.disk.space(r.disk.dir)
	if needed := r.disk.keptBytes.Load() / 2; err == nil && free < needed {
		if r.replica.backlog.Health().MissingBytes > 0 && r.noRoom.allow() {
			r.log.Warn("the disk is too full to fetch the missing payloads; waiting for space. If this lasts, free space on the disk or enlarge it", "freeBytes", free, "neededBytes", needed)
		}
		return false
	}
	return true
}

// report logs the changes of the store's health.
func (r *repairer) report(was, now backlog.Health) {
	switch {
	case was.MissingBytes == 0 && now.MissingBytes > 0:
		r.log.Info("fetching payloads from other nodes", "bytes", now.MissingBytes)
	case was.Partial && !now.Partial:
		r.log.Info("finished fetching payloads from other nodes")
	}
	if now.Unavailable.Count > was.Unavailable.Count && now.MissingBytes == 0 {
		r.log.Warn(r.describeUnavailable(now.Unavailable))
	}
	if now.Lost.Count > was.Lost.Count {
		r.log.Error(r.describeLost(now.Lost))
	}
}

// warnings names the messages that cannot be delivered and a voter that they strand, for the cluster's status.
func (r *repairer) warnings() (texts []string) {
	health := r.replica.backlog.Health()
	if health.Unavailable.Count > 0 {
		texts = append(texts, r.describeUnavailable(health.Unavailable))
	}
	if health.Lost.Count > 0 {
		texts = append(texts, r.describeLost(health.Lost))
	}
	if v := r.stranded.Load(); v != nil {
		texts = append(texts, v.String())
	}
	return texts
}

func (r *repairer) describeUnavailable(t backlog.Tally) string {
	return "no reachable node has a good copy of the payload of " + r.name(t) + ". Delivery waits for a copy: bring back the nodes that are down, and upgrade any that run an older version"
}

func (r *repairer) describeLost(t backlog.Tally) string {
	return "no node has a good copy of the payload of " + r.name(t) + ". Such a message is never delivered: send it again and discard it"
}

func (r *repairer) name(t backlog.Tally) string {
	names := make([]string, len(t.Named))
	for i, id := range t.Named {
		spool, queue := r.replica.queueOf(id)
		names[i] = fmt.Sprintf("%s in %s/%s", id, spool, queue)
	}
	text := "message " + strings.Join(names, ", message ")
	if more := t.Count - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func (r *repairer) status() payloadStatus {
	h := r.replica.backlog.Health()
	return payloadStatus{h.MissingBytes, h.Partial, h.Unavailable.Count, r.stranded.Load()}
}

// read fetches a payload that this node cannot read.
func (r *repairer) read(ctx context.Context, s fsm.Stored) (string, backlog.Outcome) {
	copies, outcomes := r.fetchNow(ctx, []fsm.Stored{s})
	if b, ok := copies[s.ID]; ok {
		return string(b), backlog.Found
	}
	return "", outcomes[s.ID]
}

// fetchNow fetches payloads that a request is waiting for. The repair of their files runs
// separately. It returns an outcome for each payload without a copy.
func (r *repairer) fetchNow(ctx context.Context, want []fsm.Stored) (copies map[fsm.MessageID][]byte, outcomes map[fsm.MessageID]backlog.Outcome) {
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
		// An I/O error may be temporary, and never proves that this node's copy is bad.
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
