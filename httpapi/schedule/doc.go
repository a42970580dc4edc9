// Package schedule sends a fixed message at each tick of a cron expression or an interval. A [Store]
// changes and reads the replicated definitions, and the leader's [Runner] proposes the ticks.
//
// The state machine advances a schedule's position in the log entry that stores the tick's message, so a
// tick is stored at most once, whichever nodes believe that they lead. Times are Unix seconds of log time.
package schedule
