// Package httpapi implements the public HTTP API. It turns requests into commands and queries
// for a [Broker], and their outcomes into responses.
//
// These invariants hold:
//
//   - A change gets a 2xx only after the Broker has confirmed it. It gets a 4xx, 503 or 507
//     only if it provably did not happen. Every other outcome is 500 operation_unconfirmed.
//   - Every request under /v1 passes the same checks in the same order before it reaches the
//     Broker: API key and scope, names, spool, headers, query, length and body.
//   - errors.go defines the error responses, and routes.go lists every route.
//   - No API key, token, payload or deduplication key appears in a log line, a metric or a
//     span.
//   - Metric labels come from fixed sets.
//
// DESIGN.md gives the reasons and the rejected alternatives.
//
// # Map of the files
//
// A request passes these files in order:
//
//	server.go, routes.go              the server's configuration, and the table of operations
//	request.go, deadline.go           the checks that every request passes, and its time limit
//	admission.go                      how long a request may wait before it starts, and whom it waits behind
//	auth.go, keys.go, permit.go       API keys and scopes, and a key that changes during a request
//	headers.go, query.go, body.go     the parts of a request; metadata.go has a message's attributes and reason
//	*memory.go, *budget.go            the memory for bodies and responses
//	broker.go                         what a handler asks of the node
//	response.go, errors.go            successes and errors; leader.go adds whether this node leads
//
// The handlers are named after their subjects:
//
//	send.go, receive.go, settle.go    single messages; batch*.go has the -batch endpoints
//	call.go                           the header that names a call, and tickets
//	idempotency.go                    the deduplication keys that derive from Idempotency-Key
//	export.go, provenance.go          an exported message, and what only an import may set
//	wait.go, sleeper.go               long polls
//	result*.go                        waits for results, statuses, and cancellation by id
//	queues.go, settings.go            queues; coalescing.go has their warnings about coalescing
//	diagnosis.go, search.go           why messages wait, in the words of internal/explain, and the search in payloads
//	listing.go, find.go, tenants.go   listings and searches; history.go has past statistics
//	jobs.go                           bulk jobs
//	topic*.go, schedule*.go           topics and subscriptions; schedules
//	channel*.go                       channels, their deliveries, and connectors
//	spool*.go, keyhandlers.go         spools; stored API keys
//	cluster*.go, backup.go            membership and upgrades; backups
//	health.go, features.go            probes; the list of features
//	sqs*.go, faultrules.go            the ways into the packages internal/sqs and faults
//
// These observe requests:
//
//	accesslog.go, auditlog.go         logs, with their limits (loglimit.go) and the client's address (proxies.go)
//	metrics*.go, trace.go             metrics and spans; profiling.go serves Go's profiles
//
// Under internal, package input parses values, format writes them, batch has the encodings of batches, apikey
// stores keys, and conns limits the connections.
//
// A new endpoint needs a row in routes.go, a handler, and an operation in openapi.yaml.
package httpapi
