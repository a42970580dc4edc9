package faults

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

const (
	journalFile = "faults.jsonl"
	// maxJournalBytes is how much is appended to the journal before it is rewritten.
	maxJournalBytes = 4 << 20
)

// journal is the file in which an injector keeps its rules. Each line is an [entry], which replaces the
// earlier ones with its id. Nothing is fsynced, so it survives a killed process but not a power failure.
type journal struct {
	path     string
	file     *os.File // nil until the first change, and after an error
	appended int
	failing  bool
}

// entry is the state of a rule after a change.
type entry struct {
	ruleJSON
	Removed bool `json:"removed,omitempty"`
}

// KeepIn restores the rules and counters that an earlier injector saved in dir, and saves all later changes
// there. It returns the number of restored rules. Call it before any request. It writes nothing before the
// first change, so the directory need not exist or be locked yet.
func (i *Injector) KeepIn(dir string) int {
	i.saved = &journal{path: filepath.Join(dir, journalFile)}
	data, err := os.ReadFile(i.saved.path)
	for line := range bytes.Lines(data) {
		if interrupted := !bytes.HasSuffix(line, []byte("\n")); !interrupted {
			if invalid := i.restore(line); invalid != nil {
				err = invalid
			}
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		i.logger.Error("some saved fault rules could not be read; compare spoolraft faults list with what you added", "file", i.saved.path, "error", err)
	}
	for _, r := range i.rules {
		for range r.matched { // Each match drew one number.
			r.random.Float64()
		}
	}
	if len(i.rules) > 0 {
		i.logger.Warn("restored the fault rules of an earlier run; spoolraft faults clear removes them", "rules", len(i.rules))
	}
	return len(i.rules)
}

// restore applies one line of the journal.
func (i *Injector) restore(line []byte) error {
	var e entry
	if err := json.Unmarshal(line, &e); err != nil {
		return err
	}
	id, err := strconv.ParseUint(e.ID, 10, 64)
	if err != nil {
		return err
	}
	i.lastID = max(i.lastID, id)
	same := func(r *rule) bool { return r.id == id }
	if e.Removed {
		i.rules = slices.DeleteFunc(i.rules, same)
		return nil
	}
	if err := e.check(); err != nil {
		return err
	}
	r := newRule(id, e.spec)
	r.matched, r.injected, r.hidden = e.Matched, e.Injected, e.HiddenSuccesses
	r.keys = e.keyCounts
	r.longestWait = time.Duration(e.LongestWaitMs) * time.Millisecond
	if e.Ended {
		close(r.ended)
	}
	if at := slices.IndexFunc(i.rules, same); at >= 0 {
		i.rules[at] = r
	} else {
		i.rules = append(i.rules, r)
	}
	return nil
}

// save records the state of a rule, unless a request has outlived the rule. The caller holds the lock.
func (i *Injector) save(r *rule) {
	if slices.Contains(i.rules, r) {
		i.record(entry{ruleJSON: r.json()})
	}
}

// record writes a change that has been made in memory. If that fails, the rules keep working, and the next
// change tries to write all of them again. The caller holds the lock.
func (i *Injector) record(e entry) {
	j := i.saved
	if j == nil {
		return
	}
	var err error
	if j.file == nil || j.appended > maxJournalBytes {
		err = j.rewrite(i.entries())
	} else {
		err = j.append(e)
	}
	if err != nil && !j.failing {
		i.logger.Error("the fault rules could not be saved, so a restart would undo their latest changes", "file", j.path, "error", err)
	}
	j.failing = err != nil
}

// entries returns the whole state. Its first entry keeps the ids of removed rules from being used again.
func (i *Injector) entries() []entry {
	all := []entry{{ruleJSON: ruleJSON{ID: strconv.FormatUint(i.lastID, 10)}, Removed: true}}
	for _, r := range i.rules {
		all = append(all, entry{ruleJSON: r.json()})
	}
	return all
}

func (j *journal) append(e entry) error {
	n, err := j.file.Write(linesOf(e))
	if j.appended += n; err != nil {
		j.close()
	}
	return err
}

func (j *journal) rewrite(all []entry) (err error) {
	j.close()
	if err = os.WriteFile(j.path+".tmp", linesOf(all...), 0o600); err == nil {
		err = os.Rename(j.path+".tmp", j.path)
	}
	if err == nil {
		j.file, err = os.OpenFile(j.path, os.O_WRONLY|os.O_APPEND, 0)
	}
	return err
}

func (j *journal) close() {
	if j.file != nil {
		_ = j.file.Close() // The next change rewrites the file.
	}
	j.file, j.appended = nil, 0
}

func linesOf(entries ...entry) []byte {
	var b bytes.Buffer
	for _, e := range entries {
		_ = json.NewEncoder(&b).Encode(e) // An entry always encodes.
	}
	return b.Bytes()
}
