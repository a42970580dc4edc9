// Package filter decides whether a message matches the filter of a subscription.
//
// A filter is a JSON object in the syntax of Amazon SNS filter policies, and it gives the results
// that Amazon documents. Every name in the object must match, and a name matches if one of its
// conditions matches one of the message's values for that name.
//
// The package keeps these invariants:
//
//   - [Parse] reports every mistake in a filter. [Filter.Match] cannot fail, whatever the message
//     contains.
//   - A [Message] never decodes a whole array or object, so its memory does not grow with the
//     number of values in it. Outside arrays, it searches for each name only once, however many
//     filters use that name.
//   - Numbers are compared exactly, however many digits they have.
//   - A filter that a release has accepted still parses.
//   - A [Filter] never changes, so goroutines may share it.
//
// The state machine stores filters as text and does not import this package. The node that accepts a
// publish evaluates the filters and puts the result in the log. A change to the matching rules therefore
// cannot make nodes diverge, and needs no new log version.
package filter
