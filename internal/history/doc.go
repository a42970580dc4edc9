// Package history keeps recent statistics of queues and spools: the last hour in short steps, and the last
// day in long steps.
//
// At each step, a [Memory] receives a sample of all queues and keeps what has changed. It has no clock and
// writes nothing to disk. It records a bounded number of changes per step. If more queues have changed,
// it picks those that have gone longest without a record, and the others wait for a later step. Every queue
// thus gets its turn, but if thousands of queues are busy, their changes are recorded late.
//
// A queue is identified by its number, which is never reused. A spool is identified only by its name, so a
// new spool could inherit the history of a deleted one. To prevent that, a spool's history begins when its
// oldest queue was created. A spool can be deleted only when it has no queues, so all queues of the new
// spool are younger than the deletion.
package history
