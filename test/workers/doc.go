// Package workers runs one set of scenarios against every worker: the Go Consumer, the Python and
// TypeScript Workers, and "spoolraft work" with a command and with a URL. Each runs as a real process
// against real nodes.
//
// They all run the same handler, which prints "start PAYLOAD" and, if it succeeds, "done PAYLOAD". The
// handler fails while the file "down" exists in its directory. Otherwise the payload's first word selects
// its behavior:
//
//   - "poison" crashes the handler.
//   - "fatal" kills the worker after 0.2 seconds.
//   - "brief" succeeds after half a second.
//   - "invalid" fails permanently.
//   - "wait" blocks until the file "go" exists or the handler is cancelled.
//   - "stuck" ignores the handler's cancellation.
//   - Anything else succeeds.
//
// The handlers that have a client or the command line know further words:
//
//   - "settle" acks its own message, and then behaves like "wait". The command line cannot do that.
//   - "publish" acks its message and publishes it to the topic "events". The command line cannot do that either.
//   - "busy" postpones its message for an hour, with the reason "the service is busy". Nor can the command line do that.
//   - "later" says "not now" for three seconds, with that reason, until the file "go" exists. Nor can the command line do that.
//   - "forward" sends one message without a key to the queue "next", with a timeout of two minutes.
//   - "import" sends the messages of the file "batch.json" to that queue.
package workers
