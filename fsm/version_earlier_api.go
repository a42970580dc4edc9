package fsm

import "fmt"

// UnknownOpError reports that a batch contains a command of a later version. Decoding such a batch returns
// a [LaterError], from which errors.As can extract an UnknownOpError.
//
// Deprecated: Use [LaterError], which also covers unknown fields.
type UnknownOpError struct{ Op Op }

func (e UnknownOpError) Error() string { return LaterError{fmt.Sprintf("command %d", e.Op)}.Error() }

// Unwrap returns an [UnknownOpError] if the unknown part is a command.
func (e LaterError) Unwrap() error {
	var unknown UnknownOpError
	if _, err := fmt.Sscanf(e.What, "command %d\n", &unknown.Op); err != nil {
		return nil
	}
	return unknown
}

// QueueName returns the spool and the name of the queue with this number.
//
// Deprecated: The server no longer needs it. It remains for programs that were written against the first
// release of this package.
func (m *Machine) QueueName(number uint64) (spoolName, queueName string, ok bool) {
	q, ok := m.queues.Get(number)
	if !ok {
		return "", "", false
	}
	return q.spool, q.name, true
}

// DecodeSharedCommands is like [DecodeCommands], but payloads may be substrings of text, which must hold
// the same bytes as data.
//
// Deprecated: Use [Batch.DecodeSharedCommands], which can reuse its slice.
func DecodeSharedCommands(data []byte, text string) ([]Command, error) {
	var b Batch
	err := b.DecodeSharedCommands(data, text)
	return b.Commands, err
}

// NextWork is like [Machine.NextTasks], but returns only an [OpWork] command, which advances a queue's
// bulk job. It ignores the job's rate limit.
func (m *Machine) NextWork(after uint64) (work Command, number uint64, ok bool) {
	number = m.nextWorking(after, func(q *queue) bool {
		if ok = q.jobs.running > 0; ok {
			work = Command{Op: OpWork, Spool: q.spool, Queue: q.name}
		}
		return ok
	})
	return work, number, ok
}

// Leased returns the number of leased messages in a queue.
func (m *Machine) Leased(spool, queue string) uint64 {
	if q, ok := m.peek(spool, queue, m.nowMs); ok {
		return uint64(q.pending.Len())
	}
	return 0
}
