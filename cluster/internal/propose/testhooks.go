package propose

// The methods in this file let tests of whole nodes wait for a state that requests do not reveal.

// Load is the work that a [Batcher] has at one moment.
type Load struct {
	Queued    int  // the number of commands that wait to be put into a log entry
	Entries   int  // the number of log entries in flight
	Keys      int  // the number of deduplication keys in flight
	Proposing bool // whether Raft has yet to accept the newest entry
}

// Load returns a summary of the work that the batcher has queued or in flight.
func (b *Batcher) Load() Load {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keys.mu.Lock()
	defer b.keys.mu.Unlock()
	return Load{Queued: len(b.queue.items), Entries: len(b.inFlight), Keys: len(b.keys.keys), Proposing: b.proposing}
}

// Awaited reports whether, since the last call of [Noticed.OnEnded], a request has started to wait for the
// leader to apply an entry that a follower may already have applied.
func (e *Noticed) Awaited() bool { return e.moved.Awaited() }
