// Package budget keeps a process within its memory limit.
//
// [Find] determines the limit. A [Memory] tracks how much of it is live, as of the last garbage
// collection. Code that retains more memory reports it with [Memory.Add], and stops while
// [Memory.Full] is true. Growth that cannot be rejected later is counted in advance with
// [Memory.Reserve]. A [Pool] limits the memory that requests in progress share.
package budget
