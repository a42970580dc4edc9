package host

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/channel"
	"github.com/spoolraft/spoolraft/fsm"
)

const (
	// recordTimeout limits how long a write of a channel's list of key stores (its [storeHistory]) may take,
	// because the loading of channels waits for that write.
	recordTimeout = 2 * time.Second
	// settleMargin extends the time for which a channel still looks up deduplication keys in its previous
	// store. The margin covers deliveries that were running during the switch, which may still record their
	// keys in the previous store.
	settleMargin = time.Minute
)

// location identifies a key store by its backend and URL, independently of any connector's name.
type location struct {
	Backend string `json:"backend"`
	URL     string `json:"url,omitempty"` // has references to secrets, never their values
}

var credentials = regexp.MustCompile(`://.*@`)

// same reports whether two locations differ at most in their credentials.
func (l location) same(o location) bool {
	return l.Backend == o.Backend && credentials.ReplaceAllString(l.URL, "://") == credentials.ReplaceAllString(o.URL, "://")
}

// storeHistory lists the stores that may have deduplication keys of a channel. It is replicated as a
// [fsm.KeyStoresDocument], so its JSON form must stay compatible.
type storeHistory struct {
	Generation  uint64         `json:"generation"` // how often the channel has switched stores
	Current     location       `json:"current"`
	RetentionMs int64          `json:"retentionMs"` // the longest time for which Current may keep a key
	Previous    []retiredStore `json:"previous,omitempty"`
}

type retiredStore struct {
	location
	UntilMs int64 `json:"untilMs"` // when the store's last key expires, in Unix milliseconds
}

func (s retiredStore) until() time.Time { return time.UnixMilli(s.UntilMs) }

// parseHistory decodes the JSON list of the stores that may have a channel's deduplication keys. It
// returns an empty history if the document is empty.
func parseHistory(document string) (s storeHistory) {
	_ = json.Unmarshal([]byte(document), &s)
	return s
}

// using returns the history, updated to say that the channel now stores its keys at location l. The
// parameter retention is the longest time for which a key stays there.
func (s storeHistory) using(l location, retention time.Duration, now time.Time) storeHistory {
	if s.Current != (location{}) && !s.Current.same(l) {
		s.Previous = slices.DeleteFunc(slices.Clone(s.Previous), func(p retiredStore) bool { return p.same(l) || p.until().Before(now) })
		// Keys that are held in memory are copied to the new store, so a memory store need not be listed in
		// Previous.
		if s.Current.Backend != channel.BackendMemory {
			s.Previous = append(s.Previous, retiredStore{s.Current, now.UnixMilli() + s.RetentionMs})
		}
		s.Generation++
		s.RetentionMs = 0
	}
	s.Current, s.RetentionMs = l, max(s.RetentionMs, retention.Milliseconds())
	return s
}

// locationOf returns the store in which a channel is configured to keep its deduplication keys. It reports
// false if there is none.
func (h *Host) locationOf(config *channel.Config) (location, bool) {
	switch {
	case config == nil || config.Deduplication == nil:
		return location{}, false
	case config.Deduplication.Connector != "":
		c := h.connectors[config.Deduplication.Connector]
		if c == nil {
			return location{}, false
		}
		return location{c.Backend, c.URL}, true
	case h.config.InMemory && h.config.Node.Alone():
		return location{Backend: channel.BackendMemory}, true
	}
	return location{Backend: channel.BackendRaft}, true
}

// recorder keeps each channel's [storeHistory] up to date during one call of [Host.load]. A history is a
// replicated document that lists the stores that may have the channel's deduplication keys. Every node
// tries to write the same changes. Each write names the document's expected version, so only the first
// node's write succeeds.
type recorder struct {
	h      *Host
	stored map[string]fsm.DocumentInfo // by channel name, the [storeHistory] documents for which [recorder.update] has not been called yet
	failed bool                        // whether writing a history must be tried again later
}

func (h *Host) newRecorder(histories []fsm.DocumentInfo) *recorder {
	r := &recorder{h: h, stored: make(map[string]fsm.DocumentInfo, len(histories))}
	for _, d := range histories {
		r.stored[d.Name] = d
	}
	return r
}

// update returns the list of stores that may hold a channel's deduplication keys. If config selects a
// store, that store becomes the current one. update writes the list to the Raft log if the list has
// changed. The returned list is correct even if that write fails.
func (r *recorder) update(name string, config *channel.Config) storeHistory {
	stored := r.stored[name]
	delete(r.stored, name)
	history := parseHistory(stored.Document)
	l, ok := r.h.locationOf(config)
	if !ok {
		return history
	}
	history = history.using(l, config.Deduplication.Window+config.Timeout+settleMargin, time.Now())
	if document, _ := json.Marshal(history); string(document) != stored.Document {
		r.write(fsm.Command{Op: fsm.OpPutDocument, Name: name, Version: stored.Version, Payload: string(document)})
	}
	return history
}

// dropUnused deletes the documents that list the deduplication key stores of channels that no longer
// exist. Call it after [recorder.update] has been called for every existing channel.
func (r *recorder) dropUnused() {
	for name, d := range r.stored {
		r.write(fsm.Command{Op: fsm.OpDeleteDocument, Name: name, Version: d.Version})
	}
}

func (r *recorder) write(c fsm.Command) {
	if r.failed {
		return
	}
	node := r.h.config.Node
	ctx, cancel := context.WithTimeout(context.Background(), recordTimeout)
	defer cancel()
	c.Kind = fsm.KeyStoresDocument
	// A write with version 0 would overwrite any existing document. This node may be behind and not know of
	// that document yet, so ask the leader first.
	if c.Version == 0 {
		a, err := node.Read(ctx, fsm.Query{Kind: fsm.QueryDocument, Document: c.Kind, Name: c.Name})
		if r.failed = err != nil; r.failed || a.Code == fsm.CodeOK {
			return
		}
	}
	result, err := node.Do(ctx, &c)
	r.failed = err != nil || result.Code != fsm.CodeOK && result.Code != fsm.CodeVersionConflict
}
