package fsm

import "github.com/spoolraft/spoolraft/fsm/internal/table"

// outputs holds the latest progress or the result of each message of a queue that has one. An output has a
// number of its own, because payloads are stored in the order of their numbers.
type outputs struct {
	pool      pool                             // by output number, with the message's number in the column poolOwner
	numbers   table.Table[[4]uint64, struct{}] // a message's number, and that of its output
	unended   table.Table[[2]uint64, struct{}] // the messages in numbers that have no row: stored ones, and see [queue.firstPurgedProgress]
	dataBytes uint64
	content   uint64 // the sum of the outputs' digests
}

const poolOwner = poolUsers

// outputHolder is added to a queue's number to give the number of the [holder] of its outputs.
const outputHolder = 1 << 62

// IsOutput reports whether id names a stored result or progress report, and not a message.
func (id MessageID) IsOutput() bool { return id.Queue >= outputHolder }

func newOutputs() outputs { return outputs{pool: pool{payloads: newPayloadStore(0)}} }

// fork returns a copy that can change while o stays as it is.
func (o *outputs) fork(epoch uint64) outputs {
	return outputs{pool{o.pool.payloads.fork(epoch), o.pool.rows.Fork(epoch)}, o.numbers.Fork(epoch), o.unended.Fork(epoch), o.dataBytes, o.content}
}

func outputDigest(r *poolRow) uint64 {
	return uint64(digest(81).word(r[0]).word(r[1]).word(r[poolTime]).word(r[poolOwner]))
}

// find returns the number, length and checksum of a message's output.
func (o *outputs) find(message uint64) (number uint64, x payloadLayout, ok bool) {
	var r [4]uint64
	if _, ok := o.numbers.Get(table.Key{First: message}, &r); !ok {
		return 0, x, false
	}
	x, ok = o.pool.storedAt(r[1])
	return r[1], x, ok
}

// addOutput stores an output for a message that has none. Its number must be the highest so far.
func (q *queue) addOutput(number, message uint64, atMs int64, x payloadLayout, text string, placed *Placed) {
	o := &q.archive.outputs
	if !q.archive.has(message) {
		o.unended.Set(&[2]uint64{message}, struct{}{})
	}
	r := newPoolRow(number, x, atMs)
	r[poolOwner] = message
	o.pool.rows.Set(&r, struct{}{})
	o.pool.payloads.add(number, atMs, text, placed)
	o.numbers.Set(&[4]uint64{message, number}, struct{}{})
	o.dataBytes += uint64(x.size())
	o.content += outputDigest(&r)
}

// remove deletes a message's output, if it has one.
func (o *outputs) remove(message uint64) {
	number, x, ok := o.find(message)
	if !ok {
		return
	}
	r, _ := o.pool.row(number)
	o.pool.remove(&r)
	o.numbers.Remove(table.Key{First: message})
	o.noteDeparture(message)
	o.dataBytes -= uint64(x.size())
	o.content -= outputDigest(&r)
}

// noteDeparture says that a message leaves the queue, so its output is no longer a stored message's progress.
func (o *outputs) noteDeparture(message uint64) { o.unended.Remove(table.Key{First: message}) }

// firstPurgedProgress returns a message whose progress [OpPurge] has left to the sweep, with the time of that report.
// The time is [never] if there is none. Such messages have lower numbers than all that are stored.
func (q *queue) firstPurgedProgress() timed {
	o := &q.archive.outputs
	first, ok := o.unended.MinKey()
	if !ok || q.messages.has(first.First) {
		return timed{atMs: never}
	}
	number, _, _ := o.find(first.First)
	r, _ := o.pool.row(number)
	return timed{int64(r[poolTime]), first.First}
}

// hasOutput reports whether the command's payload is a result or a progress report.
func (c *Command) hasOutput() bool {
	return c.Op == OpReport || c.HasResult && c.options()&optResult != 0
}

// setOutput replaces the output of a message.
func (m *Machine) setOutput(q *queue, message uint64, text string) {
	q.outputCount++
	q.archive.outputs.remove(message)
	q.addOutput(q.outputCount, message, m.nowMs, payloadLayout{bytes: uint32(len(text)), sum: m.checksum.of(text)}, text, nil)
}

// outputGrows reports whether a command's output is larger than what the command frees.
func (m *Machine) outputGrows(c *Command) bool {
	q, ok := m.queues.Get(c.Token.Queue)
	if !ok || !q.keepsResults() {
		return false
	}
	x, ok := q.messages.get(c.Token.Message)
	if !ok || x.moves != c.Token.Moves {
		return false
	}
	_, was, _ := q.archive.outputs.find(c.Token.Message)
	freed := was.size()
	if c.Op == OpAck {
		freed += x.payload.size()
	}
	return len(c.Payload) > int(freed)
}

// outputsOf returns the queue whose outputs have the given number of a [holder].
func (m *Machine) outputsOf(holder uint64) (*queue, bool) {
	q, ok := m.queues.Get(holder - outputHolder)
	return q, ok && q.keepsResults()
}

// dropOutput implements [Machine.Drop] for an output. A message must not seem to have succeeded without its result.
func (m *Machine) dropOutput(id MessageID) {
	q, ok := m.outputsOf(id.Queue)
	if !ok {
		return
	}
	if r, ok := q.archive.outputs.pool.row(id.Message); ok {
		sp, _ := m.spools.Get(q.spool)
		q = m.own(q)
		q.archive.forget(r[poolOwner])
		m.done(m.ownSpool(sp), q)
	}
}
