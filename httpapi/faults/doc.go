// Package faults makes chosen API requests fail on purpose, so that a team can test the retries of its own
// producers and consumers.
//
// [Injector.Wrap] wraps the API's handler. Clients add, list and remove rules over HTTP under /faults.
// Each rule selects requests and names the fault to inject.
//
// These invariants hold:
//
//   - Without Wrap, no code of this package runs during a request.
//   - An injected response keeps the API's documented guarantees. If a request was applied, its response
//     never claims that nothing changed.
//   - An injected response equals, byte for byte, the response that the API or a proxy in front of it
//     would send.
//   - Only a key with the admin scope adds, lists or removes rules, and only rules that affect nothing
//     outside its spools.
//   - A rule's random choices depend only on the rule, including its seed. The n-th request that the rule
//     matches has the same outcome in every run.
//
// DESIGN.md gives the reasons and the rejected alternatives.
package faults
