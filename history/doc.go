// Package history keeps recent statistics of queues and spools: the last hour in short steps, and the last
// day in long steps.
//
// At each step, a [Memory] receives a sample of all queues and keeps what has changed. It has no clock and
// writes nothing to disk. It keeps a bounded number of changes per step, and prefers the queues whose last
// recorded change is oldest. No queue is left out, but if thousands of queues are busy, their changes are
// recorded late.
//
// A queue is identified by its number, which is never reused. A spool is identified only by its name,
// which can be reused. A spool's history therefore begins when its oldest queue was created. This excludes
// the history of a deleted spool with the same name, because a spool can be deleted only when it has no
// queues.
package history
