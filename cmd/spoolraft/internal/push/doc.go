// Package push posts messages to an HTTP service for "spoolraft work --url", and decides what each result
// means for its message.
//
// A message supplies only the body and the values of fixed headers. It never affects the address. Every message
// that the worker receives is posted, and failures that may be an outage use retries slowly. DESIGN.md gives the reasons.
package push
