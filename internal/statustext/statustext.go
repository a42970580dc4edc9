// Package statustext holds the words by which programs recognize warnings about the cluster or a queue. The nodes
// write them, and the command line and the console read them.
//
// These words are frozen. Released programs match them, and the exit code of cluster status depends on some.
// Add no more: a program that must recognize a new warning needs a field in the status.
package statustext

// Each of these begins a warning.
const (
	SplitBrain     = "split brain: "
	OtherDataWaits = "restored, recovered or left-over data waits"
	LeftOver       = "this node is left over"
	LogTimeAhead   = "log time is ahead"
	WrongClock     = "the clock of "
	WritesStalled  = "writes are stalled"
	Crowded        = "connections and requests take"
)

// NodeFull follows the name of a node, which begins the warning.
const NodeFull = " has too little "

// DebouncedGroup begins a warning about a queue.
const DebouncedGroup = "The debounced group"

// Each of these can stand anywhere in a warning.
const (
	CertificateProblem = "certificate problem: "
	RefusedFiles       = " cannot apply these queue files: "
	SeeRecovery        = "See docs/operations/recovery.md"
)
