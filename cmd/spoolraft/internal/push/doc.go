// Package push posts messages to an HTTP service for "spoolraft work --url", and decides what each result
// means for its message.
//
// A message supplies only the body and the values of fixed headers. It never affects the address. A failure
// counts as a retry only while it can plausibly be the message's fault.
package push
