package sim

import (
	"bytes"
	"slices"
)

// This file is the part of the ledger that knows which machines have a message.

// copies says where a message is.
type copies struct {
	fsynced []string // the machines that have had it in their logs
	good    []string // those that must have a good copy, if it is acknowledged
	damaged []string // those whose copy was damaged. It is unknown whether they have repaired it.
}

func (c *copies) add(machine string) {
	if !slices.Contains(c.good, machine) && !slices.Contains(c.damaged, machine) {
		c.good = append(c.good, machine)
	}
}

func without(machines []string, machine string) []string {
	return slices.DeleteFunc(machines, func(m string) bool { return m == machine })
}

// messagesIn returns the names of the messages whose payloads begin in b.
func messagesIn(b []byte) (names []string) {
	for _, part := range bytes.Split(b, []byte("<m"))[1:] {
		if number, _, ok := bytes.Cut(part[:min(len(part), 10)], []byte(">")); ok {
			names = append(names, "m"+string(number))
		}
	}
	return names
}

func (l *ledger) fsynced(machine string, names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range names {
		m := l.byName[name]
		if m == nil || slices.Contains(m.fsynced, machine) {
			continue
		}
		m.fsynced = append(m.fsynced, machine)
		if !m.uncertain {
			m.copies.add(machine)
		}
	}
}

// caughtUp records that the machines have the whole state.
func (l *ledger) caughtUp(machines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages {
		for _, machine := range machines {
			m.copies.add(machine)
		}
	}
}

// wiped records that a machine has lost its data directory.
func (l *ledger) wiped(machine string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages {
		m.good, m.damaged = without(m.good, machine), without(m.damaged, machine)
	}
}

// giveUp marks a machine's copies of the messages as damaged, unless none of the others has a good
// copy of one that is still needed.
func (l *ledger) giveUp(machine string, names, others []string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	var messages []*message
	for _, name := range names {
		if m := l.byName[name]; m != nil && !m.acked() {
			if !slices.ContainsFunc(m.good, func(holder string) bool { return slices.Contains(others, holder) }) {
				return false
			}
			messages = append(messages, m)
		}
	}
	for _, m := range messages {
		m.good, m.damaged = without(m.good, machine), append(m.damaged, machine)
	}
	return true
}

// unacked returns those of the names whose messages may still be stored.
func (l *ledger) unacked(names []string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(names, func(name string) bool { return l.byName[name] == nil || l.byName[name].acked() })
}

// endangered returns the names of the messages that have a damaged copy.
func (l *ledger) endangered() (names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.messages {
		if len(m.damaged) > 0 {
			names = append(names, m.name)
		}
	}
	return names
}

// undelivered returns those of the messages that are acknowledged, and that no client has received.
func (l *ledger) undelivered(messages []*message) []*message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(messages), func(m *message) bool { return !m.acknowledged || len(m.leases) > 0 })
}
