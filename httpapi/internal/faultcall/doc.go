// Package faultcall hands a request about fault rules from the fault injector to the API. The API then
// checks the request's key, and counts, logs and audits it like any other administrative request.
//
// The call travels in the request's context, so no client can make one, and an API without an injector in
// front of it has no such endpoints.
package faultcall
