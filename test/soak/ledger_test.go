//go:build docker

package soak

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/test/support/filler"
)

// payload returns a payload that starts with an id and its own size, and that a node cannot compress.
func payload(id string, size int) []byte {
	return []byte(filler.Pad(fmt.Sprint(id, " ", size, " "), size))
}

// delivery is a message's arrival at a queue.
type delivery struct{ queue, id string }

type fate struct {
	due                bool // whether the cluster has confirmed the send, and must deliver the message
	received           int
	sentAt, receivedAt time.Time
	confirmedAt        time.Time // zero if the send failed
	repeatedAt         time.Time // of the last delivery after the first
}

// ledger follows the messages of one cycle.
type ledger struct {
	mu       sync.Mutex
	fates    map[delivery]*fate
	problems []string
}

// send records the messages that an attempt sends to the given queues. They are due if it succeeds.
func (l *ledger) send(ids, queues []string, attempt func() error) error {
	l.note(ids, queues, false)
	err := attempt()
	if err == nil {
		l.note(ids, queues, true)
	}
	return err
}

func (l *ledger) note(ids, queues []string, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, queue := range queues {
		for _, id := range ids {
			d := delivery{queue, id}
			if l.fates[d] == nil {
				l.fates[d] = &fate{sentAt: time.Now()}
			}
			if l.fates[d].due = due; due {
				l.fates[d].confirmedAt = time.Now()
			}
		}
	}
}

func (l *ledger) receive(queue string, body []byte) {
	id, _, _ := strings.Cut(string(body), " ")
	intact := string(body) == string(payload(id, len(body)))
	l.mu.Lock()
	defer l.mu.Unlock()
	f := l.fates[delivery{queue, id}]
	if f == nil || !intact {
		l.problems = append(l.problems, fmt.Sprintf("%s delivered %.40q, which was not sent to it", queue, body))
		return
	}
	if f.received++; f.received == 1 {
		f.receivedAt = time.Now()
	} else {
		f.repeatedAt = time.Now()
	}
}

// has reports whether a queue has a message with such a fate.
func (l *ledger) has(queue string, matches func(*fate) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for d, f := range l.fates {
		if d.queue == queue && matches(f) {
			return true
		}
	}
	return false
}

// delivered returns the fates of the messages that a queue has delivered.
func (l *ledger) delivered(queue string) (fates []fate) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for d, f := range l.fates {
		if d.queue == queue && f.received > 0 {
			fates = append(fates, *f)
		}
	}
	return fates
}

// audit returns the problems, the number of delivered messages, and the number of repeated deliveries. A lost
// lease can repeat a delivery, so only the number that a queue has stored reveals a message that was stored twice.
func (l *ledger) audit(stored map[string]int64) (problems []string, delivered, repeats int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	problems = l.problems
	different := map[string]int64{}
	for d, f := range l.fates {
		if f.received > 0 {
			different[d.queue]++
			delivered++
			repeats += f.received - 1
		} else if f.due {
			problems = append(problems, fmt.Sprintf("%s never delivered %s", d.queue, d.id))
		}
	}
	for queue, count := range different {
		if stored[queue] > count {
			problems = append(problems, fmt.Sprintf("%s stored %d messages, but delivered only %d different ones", queue, stored[queue], count))
		}
	}
	return problems, delivered, repeats
}

func TestLedgerFindsProblems(t *testing.T) {
	l := ledger{fates: map[delivery]*fate{}}
	l.note([]string{"twice", "lost", "cut"}, []string{"q"}, true)
	l.note([]string{"unconfirmed"}, []string{"q"}, false)
	l.receive("q", payload("twice", 100))
	l.receive("q", payload("twice", 100))
	l.receive("q", payload("cut", 100)[:99])
	l.receive("q", payload("foreign", 100))
	// The cut message counts twice: it is both damaged and missing.
	if problems, delivered, repeats := l.audit(map[string]int64{"q": 1}); len(problems) != 4 || delivered != 1 || repeats != 1 {
		t.Errorf("%d delivered, %d repeats, problems: %q", delivered, repeats, problems)
	}
	if problems, _, _ := l.audit(map[string]int64{"q": 2}); len(problems) != 5 {
		t.Errorf("a message that was stored twice gives the problems %q", problems)
	}
}
