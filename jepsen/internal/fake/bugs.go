package fake

import "slices"

// Bug is the name of a deliberate defect.
type Bug string

// These are the bugs that can be planted.
const (
	ForgetKeys       Bug = "forget-keys"         // A failover forgets all deduplication keys.
	StuckClaim       Bug = "stuck-claim"         // A failed proposal leaves its deduplication key marked as in flight.
	DoubleLease      Bug = "double-lease"        // A leased message is delivered again.
	AckWithoutAppend Bug = "ack-without-append"  // An ack-and-send acks but does not append.
	AppendWithoutAck Bug = "append-without-ack"  // An ack-and-send appends but does not ack.
	EarlyAnswer      Bug = "early-answer"        // A failover loses the newest acknowledged sends.
	RefuseCommitted  Bug = "refuse-committed"    // A committed send gets a 503 response.
	SkewedExpiry     Bug = "skewed-expiry"       // One node expires leases before the others do.
	HalfWindow       Bug = "half-window"         // A change of the deduplication window keeps half of the keys, instead of forgetting all.
	DoubleAppend     Bug = "double-append"       // A forwarded send is appended twice.
	AckedReturns     Bug = "acked-returns"       // A failover brings acked messages back.
	StaleReads       Bug = "stale-reads"         // A follower serves reads that should be linearizable from old state.
	WrongOriginal    Bug = "wrong-original"      // A duplicate response has the wrong message id.
	CountedTwice     Bug = "counted-twice"       // An expired lease counts as two retries.
	EarlyWindow      Bug = "early-window"        // Keys expire halfway through their window.
	KeyDiesWithAck   Bug = "key-dies-with-ack"   // Acking a message frees its key.
	ExpiredAck       Bug = "expired-ack"         // An ack with an expired lease succeeds.
	DelayLost        Bug = "delay-lost"          // A delayed send is visible immediately.
	GhostOfOldQueue  Bug = "ghost-of-old-queue"  // A recreated queue inherits the old messages.
	StatsDrift       Bug = "stats-drift"         // A release is counted as an added message.
	FailedDelivered  Bug = "failed-delivered"    // A failed message is delivered.
	EarlyExpiry      Bug = "early-expiry"        // Leases expire halfway through their timeout.
	DuplicateWord    Bug = "duplicate-word-only" // A send claims its key but stores no message.
)

// Bugs lists every bug, sorted by name.
func Bugs() []Bug {
	all := []Bug{
		ForgetKeys, StuckClaim, DoubleLease, AckWithoutAppend, AppendWithoutAck, EarlyAnswer, RefuseCommitted,
		SkewedExpiry, HalfWindow, DoubleAppend, AckedReturns, StaleReads, WrongOriginal, CountedTwice, EarlyWindow,
		KeyDiesWithAck, ExpiredAck, DelayLost, GhostOfOldQueue, StatsDrift, FailedDelivered, EarlyExpiry, DuplicateWord,
	}
	slices.Sort(all)
	return all
}
