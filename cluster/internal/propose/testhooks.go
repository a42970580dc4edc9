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

// Accounts returns the batcher's counts of work under way, by their names.
func (b *Batcher) Accounts() map[string]int {
	load := b.Load()
	b.mu.Lock()
	defer b.mu.Unlock()
	accounts := b.queue.accounts("to propose")
	accounts["entries in flight"], accounts["keys in flight"] = load.Entries, load.Keys
	return accounts
}

// Accounts returns the forwarder's counts of work under way, by their names.
func (f *Forwarder) Accounts() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	accounts := f.queue.accounts("to forward")
	accounts["forwarded frames"], accounts["forwarded bytes"], accounts["forwarded commands"] = f.out, f.outBytes, f.outCommands
	accounts["frames that await results"] = len(f.frames)
	return accounts
}

func (q *commandQueue) accounts(purpose string) map[string]int {
	return map[string]int{
		"queued commands " + purpose:         q.commands,
		"queued express commands " + purpose: q.express,
		"queued bytes " + purpose:            q.bytes,
		"queued bytes of copies " + purpose:  q.copyBytes,
		"paced bytes " + purpose:             q.limiter.open,
		"express bytes " + purpose:           q.limiter.express,
	}
}

// Total returns the sum of the costs in the ledger.
func (l *Ledger) Total() Cost { return Cost{l.disk.Load(), l.memory.Load()} }
