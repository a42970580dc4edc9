// Package client is the Go client for spoolraft. It imports only the standard library.
//
// It keeps these promises, whatever fails between the program and the cluster:
//
//   - A send, a publish or a batch is retried until its outcome is known, and stores its messages once. That
//     needs no deduplication key, unless a proxy blocks GET /v1/features.
//   - A request that could take effect twice is retried only if it certainly had no effect.
//   - A retried receive returns the same leases, and a retried settlement (such as an ack or a nack)
//     reports the original result.
//   - Every error says whether the requested change may have taken effect: see [Outcome].
//
// A [Client] fails over to another node when one fails. A [Consumer] receives messages, renews their
// leases while a handler runs, and settles them.
//
// This is the only package of the module whose API stays compatible. The others are parts of the server or of its tests.
package client
