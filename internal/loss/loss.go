// Package loss says what a change deletes or forgets. The API's previews and the plans of apply both use it, so every
// tool names the same losses. Each is a phrase whose subject is the change.
//
// A loss depends on settings and not on the number of messages, because a message can arrive between a preview and its change.
package loss

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Queue is what decides the losses of a queue. Durations are in seconds.
type Queue struct {
	Window            int
	Retention         int // within the spool's quota; 0 is endless
	ResultRetention   int // 0 keeps none
	DeadLetterQueue   string
	DeadLetterExpired bool
}

// OfQueueUpdate returns what a queue with so many messages loses when its settings change.
func OfQueueUpdate(have, want Queue, messages int64) []string {
	losses := OfWindow(have.Window, want.Window)
	if IsShorter(want.Retention, have.Retention) {
		losses = append(losses, fmt.Sprintf("expires the messages older than %s (the queue holds %d in all)", Span(want.Retention), messages))
	}
	losses = append(losses, ofResults(have.ResultRetention, want.ResultRetention)...)
	losesTarget := have.DeadLetterQueue != "" && want.DeadLetterQueue == ""
	stopsSavingExpired := have.DeadLetterExpired && !want.DeadLetterExpired
	if want.Retention > 0 && (losesTarget || stopsSavingExpired) {
		losses = append(losses, "lets retention delete messages that would have moved to "+have.DeadLetterQueue)
	}
	return losses
}

// OfQueueDeletion returns what is lost with a queue.
func OfQueueDeletion(q Queue, messages int64) []string {
	return slices.Concat([]string{fmt.Sprintf("deletes all of its messages (%d now)", messages)}, OfWindow(q.Window, 0), ofResults(q.ResultRetention, 0))
}

func ofResults(have, want int) []string {
	switch {
	case want >= have:
		return nil
	case want == 0:
		return []string{"deletes the results of the last " + Span(have)}
	}
	return []string{"deletes the results older than " + Span(want)}
}

// OfWindow returns what a queue or topic forgets when its deduplication window changes. A deletion changes it to 0.
func OfWindow(have, want int) []string {
	if have == 0 || have == want {
		return nil
	}
	return []string{"forgets the deduplication keys of the last " + Span(have)}
}

// OfMove returns what a move loses that can reach the named queues, which coalesce.
func OfMove(coalescing []string) []string {
	const named = 3
	if len(coalescing) == 0 {
		return nil
	}
	names := slices.Compact(slices.Sorted(slices.Values(coalescing)))
	if len(names) > named {
		names = append(names[:named], "...")
	}
	return []string{"keeps only the newest waiting message of each group in the queues that coalesce (" + strings.Join(names, ", ") + ")"}
}

// CoalescedDeadLetters says why a queue that coalesces cannot be a dead-letter queue. Its subject is that queue.
const CoalescedDeadLetters = "coalesces, so it would keep only the last dead letter of each group. Choose another dead-letter queue"

// OfSpoolUpdate returns what a spool loses when its maximum retention changes.
func OfSpoolUpdate(have, want int, c Contents) []string {
	if c.Queues == 0 || !IsShorter(want, have) {
		return nil
	}
	return []string{fmt.Sprintf("expires the messages older than %s in every queue (the spool holds %d in all)", Span(want), c.Messages)}
}

// Contents is what a spool holds.
type Contents struct{ Queues, Messages, Keys, Schedules int64 }

// OfSpoolDeletion returns what is lost with a spool.
func OfSpoolDeletion(c Contents) (losses []string) {
	if c.Queues > 0 {
		losses = append(losses, fmt.Sprintf("deletes all of its queues (%d) and their messages (%d now)", c.Queues, c.Messages))
	}
	if c.Keys > 0 {
		losses = append(losses, fmt.Sprintf("forgets all of its deduplication keys (%d now)", c.Keys))
	}
	if c.Schedules > 0 {
		losses = append(losses, fmt.Sprintf("deletes all of its schedules (%d)", c.Schedules))
	}
	return losses
}

// OfRefiltering returns what a topic loses when several of its filters change.
func OfRefiltering() []string {
	return []string{"changes before the topic's other filters, so an event that moves between queues may reach neither meanwhile (to avoid that, first apply only the wider filter)"}
}

// OfScheduleDeletion returns what is lost with a schedule.
func OfScheduleDeletion() []string {
	return []string{"deletes its definition and its unsent ticks, even if an application has declared it"}
}

// Channel is what decides the losses of a channel. It is zero for one that does not deduplicate, or is deleted.
type Channel struct {
	Window    int    // in seconds
	KeySource string // the header or the member of the body that has the key
}

// OfChannelUpdate returns what a channel loses when its configuration changes. Stored keys keep their windows.
func OfChannelUpdate(have, want Channel) []string {
	switch {
	case want == Channel{}:
		return OfWindow(have.Window, 0)
	case have == Channel{} || have.KeySource == want.KeySource:
		return nil
	}
	return []string{fmt.Sprintf("takes keys from %s instead of %s, so the deliveries of the last %s can run again", want.KeySource, have.KeySource, Span(have.Window))}
}

// IsShorter compares two retentions in seconds, where 0 is endless.
func IsShorter[T int | uint32](a, b T) bool { return a > 0 && (b == 0 || a < b) }

// Span formats seconds in the largest unit that divides them evenly.
func Span(seconds int) string {
	d := time.Duration(seconds) * time.Second
	switch {
	case seconds == 0:
		return "0"
	case d%(24*time.Hour) == 0:
		return fmt.Sprintf("%dd", seconds/86_400)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", seconds/3_600)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", seconds/60)
	}
	return fmt.Sprintf("%ds", seconds)
}
