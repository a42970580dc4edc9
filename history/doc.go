// Package history keeps recent statistics of queues and spools: the last hour in short steps,
// and the last day in long ones.
//
// At each step, a [Memory] receives a sample of all queues and keeps what has changed. It has
// no clock and writes nothing to disk. It keeps a bounded number of changes per step, and
// prefers the queues whose last recorded change is oldest. No queue is left out, but with
// thousands of busy queues, each is updated late.
//
// A queue is identified by its number, which is never reused. A spool has only a name, so its
// history begins when its oldest queue was created. That excludes an earlier spool of the same
// name, which had no queues when it was deleted.
package history
