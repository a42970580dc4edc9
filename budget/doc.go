// Package budget keeps a process within its memory limit.
//
// [Find] determines the limit. A [Memory] tracks how much of the limit is in use, as of the last garbage
// collection. Code that retains more memory reports it with [Memory.Add], and must stop retaining more
// while [Memory.Full] is true. If code commits to a later allocation that it cannot refuse by then, it
// counts the allocation in advance with [Memory.Reserve]. A [Pool] limits the memory that requests in
// progress share.
package budget
