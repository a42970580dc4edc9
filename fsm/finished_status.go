package fsm

// Ref names a message: by its id, by its stable id, or by the deduplication key that it was sent to a queue with.
type Ref struct {
	ID     MessageID
	Stable bool // ID is a [StableID]
	Queue  string
	Key    Fingerprint
}

// Status says how far the work of a message has got, at the last place to which it has been followed.
type Status struct {
	// Code is CodeOK, or says why the message is unknown. With CodeResultsDisabled, the other fields are set too, but
	// the stage of every message that has left the queue is StageGone.
	Code  Code
	First MessageID // the id of the message that the [Ref] names
	ID    MessageID // the id at the last place
	Queue string    // empty if that queue has been deleted
	Finished
	ExpiresAtMs int64  // of its row
	Moves       uint32 // of a stored message; see [Token]

	HasOutput bool
	Output    string // the result if it has succeeded, and otherwise its progress; see [Status.Load]

	outputID MessageID
	placed   *Placed
}

// Ended reports whether a wait for the message is over.
func (s *Status) Ended() bool {
	goesOn := s.Stage == StageWaiting || s.Stage == StageRunning || s.Stage.LeadsOn()
	return s.Code != CodeOK || !goesOn
}

// OutputBytes returns the length of the output, even before it is loaded.
func (s *Status) OutputBytes() int {
	if s.placed != nil {
		return int(s.placed.Bytes)
	}
	return len(s.Output)
}

// Load is like [Result.Load].
func (s *Status) Load() error { return load(new(TraceContext), new(Envelope), &s.Output, &s.placed) }

// Unread returns the output that [Status.Load] could not read.
func (s *Status) Unread() Stored { return Stored{s.outputID, *s.placed} }

// Status follows a message through its next stages and moves, as of the last applied entry. It takes at most
// [maxSteps] steps. If the stage then still [Stage.LeadsOn], the caller continues with [Finished.Next].
func (m *Machine) Status(spool string, ref Ref) Status {
	first, code := m.resolve(spool, ref)
	if code != CodeOK {
		return Status{Code: code}
	}
	s := m.statusAt(spool, first)
	for steps := 1; s.Stage.LeadsOn() && steps < maxSteps; steps++ {
		earlier := s
		s = m.statusAt(spool, s.Next)
		s.inheritProgress(&earlier)
	}
	s.First = first
	return s
}

// inheritProgress gives a message the progress that it had before a move, until it reports again or is acked.
func (s *Status) inheritProgress(earlier *Status) {
	showsProgress := s.Code == CodeOK && s.Stage != StageSucceeded && s.Stage != StageContinued && s.Stage != StageGone
	if showsProgress && !s.HasOutput {
		s.HasOutput = earlier.HasOutput
		s.Output = earlier.Output
		s.outputID = earlier.outputID
		s.placed = earlier.placed
	}
}

func (m *Machine) resolve(spool string, ref Ref) (MessageID, Code) {
	switch {
	case ref.Stable:
		return m.sentAs(StableID(ref.ID)), CodeOK
	case ref.Queue == "":
		return ref.ID, CodeOK
	}
	q, ok := m.peek(spool, ref.Queue, m.nowMs)
	if !ok {
		return MessageID{}, CodeQueueNotFound
	}
	claim, ok := q.remembered(ref.Key, m.nowMs)
	if !ok {
		return MessageID{}, CodeMessageNotFound
	}
	return MessageID{q.number, claim.message}, CodeOK
}

// statusAt returns the status of a message in one queue.
func (m *Machine) statusAt(spool string, id MessageID) Status {
	s := Status{ID: id, Finished: Finished{Number: id.Message, Stage: StageGone}}
	q, exists := m.queues.Get(id.Queue)
	switch {
	case !exists && id.Queue < m.nextQueue: // It has been deleted.
		return s
	case !exists, q.spool != spool, q.topic != nil, !q.issued(id.Message):
		return Status{Code: CodeMessageNotFound}
	}
	s.Queue = q.name
	if x, stored := q.messages.get(id.Message); stored {
		s.Finished = q.summary(id.Message, &x)
		s.Moves = x.moves
	}
	if !q.keepsResults() {
		s.Code = CodeResultsDisabled
		return s
	}
	if f, kept := q.archive.get(id.Message); kept {
		s.Finished = f
		s.ExpiresAtMs = f.KeptFromMs + q.archive.retentionMs
	}
	if number, layout, ok := q.archive.outputs.find(id.Message); ok && s.Stage != StageGone {
		s.HasOutput = true
		s.outputID = MessageID{q.number + outputHolder, number}
		s.Output, s.placed = q.archive.outputs.pool.payloads.get(number, layout)
	}
	return s
}

// JustEnded returns the messages whose statuses the last batch has ended or led on. An id with the message number 0
// stands for all messages of its queue.
func (m *Machine) JustEnded() []MessageID { return m.justEnded }

// tell adds a message to [Machine.JustEnded], if its queue keeps results.
func (q *queue) tell(number uint64) {
	if q.keepsResults() {
		q.untoldEndings = append(q.untoldEndings, MessageID{q.number, number})
	}
}

func (q *queue) tellAll() { q.tell(0) }
