// Package reason matches failure reasons against filters, and ranks them.
//
// [Matches] and [Contains] decide which messages a job takes, so they are part of the log format. They treat only ASCII
// specially, because Unicode's tables change between releases of Go. [Rank] only serves queries, and may change.
package reason
