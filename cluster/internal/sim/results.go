package sim

import (
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// This file is the part of the [ledger] that checks results and progress reports, with [Setup.Results]. The ledger
// records each of these outputs as a [message], so the rules and steps for payloads also apply to it.

// outcome is what clients know about the end of a message.
type outcome struct {
	ending   fsm.Stage // 0 until a response has shown that the message has ended
	reported *lease    // the last lease whose report has succeeded, or nil
}

// newOutput returns a result or a report, which a client is about to send.
func (l *ledger) newOutput(size int) *message {
	output := l.newMessage(size, false)
	l.change(func() { output.isOutput = true })
	return output
}

// change makes a change to messages or leases that other clients may read.
func (l *ledger) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// someSent returns an acknowledged message, which is most often a recent one, or nil.
func (l *ledger) someSent(d *dice) *message {
	sent := l.sentMessages()
	if len(sent) == 0 {
		return nil
	}
	return sent[len(sent)-1-d.below(min(len(sent), oneOf(d, 3, 20, len(sent))))]
}

// sentMessages returns the acknowledged messages of the producers.
func (l *ledger) sentMessages() []*message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.messages), func(m *message) bool { return !m.acknowledged || m.isOutput })
}

// previous returns the lease that the message had before the given one, or nil.
func (l *ledger) previous(granted *lease) *lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(granted.message.leases, granted); i > 0 {
		return granted.message.leases[i-1]
	}
	return nil
}

// acking records that a client is about to ack leases.
func (l *ledger) acking(leases []*lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, acked := range leases {
		acked.ackSent = true
	}
}

// wrote records the outcome of an attempt to store an output, and reports whether it has succeeded.
func (l *ledger) wrote(output *message, out fsm.Outcome) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if out.Err == nil && out.Result.Code == fsm.CodeOK {
		return true
	}
	output.loseTrack()
	return false
}

// reported records the outcome of a lease's report.
func (l *ledger) reported(holder *lease, out fsm.Outcome) {
	isStored := l.wrote(holder.progress, out)
	l.mu.Lock()
	defer l.mu.Unlock()
	if isStored {
		holder.message.reported = holder
	} else if out.Err == nil {
		holder.progress = nil
	}
}

// mayCancel records that a client is about to cancel a message. It reports false if the message has not been
// delivered, because the final audit requires that.
func (l *ledger) mayCancel(m *message) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	m.cancelSent = len(m.leases) > 0
	return m.cancelSent
}

// ended records that a response has shown how a message has ended.
func (l *ledger) ended(m *message, stage fsm.Stage) {
	if m.ending != 0 && m.ending != stage {
		l.violate(ruleResults, "%s has ended in stage %d, and again in stage %d", m.name, m.ending, stage)
	}
	m.ending = stage
}

// saw checks a status that a node has given to a wait, given what was known when the wait began.
func (l *ledger) saw(node string, m *message, before outcome, s *fsm.Status) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !s.Ended() && before.ending != 0:
		l.violate(ruleResults, "%s had ended before a wait began at %s, which finds it in stage %d", m.name, node, s.Stage)
	case !s.Ended():
		l.checkProgress(node, m, before.reported, s)
	case s.Stage == fsm.StageSucceeded:
		l.ended(m, s.Stage)
		l.checkResult(node, m, s)
	case s.Stage == fsm.StageCancelled && m.cancelSent:
		l.ended(m, s.Stage)
		l.checkProgress(node, m, before.reported, s)
	default:
		l.violate(ruleResults, "%s has the code %d and the stage %d at %s, which no client has caused", m.name, s.Code, s.Stage, node)
	}
}

// checkResult requires the result of the message's last lease, because no lease follows the ack that removes it.
func (l *ledger) checkResult(node string, m *message, s *fsm.Status) {
	if len(m.leases) == 0 || !m.leases[len(m.leases)-1].ackSent {
		l.violate(ruleResults, "%s has succeeded at %s, but its last lease was not acked", m.name, node)
	} else if want := m.leases[len(m.leases)-1].result; !hasOutput(s, want) {
		l.violate(ruleResults, "%s has the result %.20q at %s, which is not that of its ack", m.name, s.Output, node)
	}
}

// checkProgress requires the report of a live lease, which is not older than that of known. That lease may be nil.
func (l *ledger) checkProgress(node string, m *message, known *lease, s *fsm.Status) {
	if known == nil && !s.HasOutput {
		return
	}
	isShown := func(holder *lease) bool { return holder.progress != nil && hasOutput(s, holder.progress) }
	if !slices.ContainsFunc(m.leases[max(slices.Index(m.leases, known), 0):], isShown) {
		l.violate(ruleReports, "%s has the progress %.20q at %s, which is not the last report of a live lease", m.name, s.Output, node)
	}
}

// hasOutput reports whether a status has the given output, or none if that is nil.
func hasOutput(s *fsm.Status, output *message) bool {
	if output == nil {
		return !s.HasOutput
	}
	return s.Output == output.payload
}
