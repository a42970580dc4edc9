// Package budget keeps a process within its memory limit.
//
// [Find] determines the limit. A [Memory] tracks how much of the limit is in use, as of the last garbage
// collection. Code that retains more memory reports it with [Memory.Add], and must stop retaining more
// while [Memory.Full] is true. Some allocations cannot be refused when they happen, such as the lease of a
// message that is already stored. Code counts those in advance with [Memory.Reserve]. A [Pool] limits the
// memory for the bodies or responses of requests in progress, and a [Hold] counts the rest of a request.
package budget
