// Package plain is a fast path for the most frequent requests of a busy queue: short POST requests to a
// spool or to the SQS API, over HTTP/1.1 without TLS. It serves them without net/http's server, which
// would take a fifth of the CPU time of a send. All other requests go to net/http. Handlers work the same
// way on both paths, so you can skip this package if you only want to learn what a request does.
//
// The package also owns all client connections. It limits their number, closes them in a way that lets the
// last response arrive, and holds the connections of long polls. DESIGN.md gives the reasons.
package plain
