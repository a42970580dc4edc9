package mesh

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spoolraft/spoolraft/cluster/internal/stalecopy"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/internal/disk/pinned"
)

const (
	recordsFile         = "members.json"
	recordsSaveInterval = 5 * time.Second

	// copyWarningTime is how long the cluster's status keeps warning about a process that was rejected because
	// it runs on an outdated or cloned copy of a member's data directory. Such a process soon exits. If the
	// warning ended at that moment, an operator would miss it.
	copyWarningTime = 10 * time.Minute
)

// copyDetector wraps a [stalecopy.Guard], which decides which process may act as each member. It saves the
// guard's record of each member in a file. It also remembers the recent rejections and the addresses of
// the processes that have connected.
type copyDetector struct {
	*stalecopy.Guard
	home  pinned.Dir
	path  string
	self  member.ID
	saved []byte // The content that was last written to the file. Only the save method uses it.

	mu        sync.Mutex
	applied   uint64                  // The highest index that this node has ever applied.
	flags     map[member.ID]time.Time // When a process was last rejected as a stale copy or clone of each member.
	addresses map[process]string      // The address that each process reported when it connected.
}

// process identifies one run of a node, from its start until it exits.
type process struct {
	id    member.ID
	start int64
}

// recordsDocument is the content of recordsFile. It has a record for each other member. It also has one
// for this node, which stores only the highest applied index, in the field Applied.
type recordsDocument struct {
	Members map[member.ID]stalecopy.Record `json:"members"`
}

// newCopyDetector loads from dir what this node has recorded about each member's restarts and progress.
// The detector uses these records to reject a process that runs on an outdated copy of a member's data
// directory. A damaged file is treated like a missing one. That cannot lock out a healthy member, because
// a missing record never causes a rejection.
func newCopyDetector(dir string, self member.ID, restarted bool, grace time.Duration) *copyDetector {
	d := &copyDetector{
		home: pinned.At(dir), path: filepath.Join(dir, recordsFile), self: self,
		flags: make(map[member.ID]time.Time), addresses: make(map[process]string),
	}
	var doc recordsDocument
	if data, err := os.ReadFile(d.path); err != nil || storage.UnsealJSON(d.path, data, &doc) != nil {
		doc.Members = nil
	}
	d.applied = doc.Members[self].Applied
	delete(doc.Members, self)
	d.Guard = stalecopy.New(doc.Members, restarted, grace, time.Now())
	return d
}

// save writes what this node remembers about each member to disk, if that has changed. The argument is the
// highest index that this node has applied.
func (d *copyDetector) save(applied uint64) error {
	doc := recordsDocument{d.Records()}
	doc.Members[d.self] = stalecopy.Record{Applied: applied}
	data, err := json.Marshal(doc)
	if err != nil || bytes.Equal(data, d.saved) {
		return err
	}
	if err := d.home.WriteFile(recordsFile, storage.SealJSON(data)); err != nil {
		return err
	}
	d.saved = data
	return nil
}

// noteApplied notes this node's applied index and returns the highest one so far.
func (d *copyDetector) noteApplied(index uint64) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.applied = max(d.applied, index)
	return d.applied
}

// noteCaller records the address that a process reported when it connected.
func (d *copyDetector) noteCaller(p process, address string) {
	record, _ := d.Record(p.id)
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.addresses, func(old process, _ string) bool { return old.id == p.id && old.start < record.Start })
	d.addresses[p] = address
}

func (d *copyDetector) callerAddress(id member.ID, start int64) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.addresses[process{id, start}]
}

// flag notes that a process was rejected as a stale or duplicate copy of the member id. It reports whether
// the member had no other rejection within copyWarningTime, in which case the caller logs this one.
func (d *copyDetector) flag(id member.ID) (first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first = time.Since(d.flags[id]) > copyWarningTime
	d.flags[id] = time.Now()
	return first
}

// flagged reports whether a process that runs as the given member was rejected within copyWarningTime.
func (d *copyDetector) flagged(id member.ID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.flags[id]) <= copyWarningTime
}

// forget drops a member that was removed from the cluster.
func (d *copyDetector) forget(id member.ID) {
	d.Forget(id)
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.flags, id)
	maps.DeleteFunc(d.addresses, func(p process, _ string) bool { return p.id == id })
}
