// Package channel accepts incoming events, called deliveries, and runs a short workflow for each. It
// rejects a delivery that repeats an idempotency key within a time window.
//
// These invariants hold:
//
//   - A delivery claims its key in a store before the workflow runs. Once the workflow's result is
//     durable, the key is settled, which means recorded as done. Every other outcome releases the key. A
//     claim expires if its owner dies.
//   - A delivery that is rejected before deduplication never touches the store.
//   - The parser ignores no field. It rejects an invalid configuration with the path of the field.
//   - Error messages never contain a key.
//
// All stores give the same guarantees, which package storetest verifies.
//
// # Map of the files
//
// The configuration:
//
//	config.go, parse.go      a channel's fields and limits, and the parser
//	connector.go             where keys are stored
//	ingress.go               the Kafka topics that a channel consumes
//	secrets.go               references to environment variables
//
// A delivery, which enters in channel.go:
//
//	guards.go                the limits on rate and concurrency
//	signature.go             webhook signatures, of known providers (providers.go) or in general (hmac.go)
//	key.go                   its idempotency key; tenant.go and group.go find its tenant and group
//	member.go                paths to a member of a JSON body, such as $.data.id
//	claimed.go               claiming the key, running the workflow and settling the key
//	atonce.go                the same in one log entry, if the workflow only stores a message
//	claimend.go              ending a claim while the delivery waits
//	pendingends.go           ending it in the background, if the key store fails
//	workflow.go              the steps; forward.go and response.go select the headers and the response to pass on
//	permit.go                stopping when the channel is changed or deleted
//	refusal.go, trace.go     errors; trace contexts
//	reading.go               storing a Kafka partition's records together with the read position
//
// The stores of keys:
//
//	store.go                 the interface, implemented by memory.go, replicated.go and package redis
//	holder.go                what is stored with a key about the delivery that claimed it
//	lookup.go, handover.go   keys that are in another store, because the channel has switched
//	trial.go                 testing that a store works
//
// Package host runs a node's channels, and package kafka consumes topics. transport.go has the interfaces of such
// outside systems. The HTTP handlers are in package httpapi.
package channel
