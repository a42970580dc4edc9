// Package fanout tests publishing to a topic on real processes, while responses are lost and leaders are
// killed. A message with a deduplication key must reach each subscribed queue exactly once. The package
// has only tests. `make test-fanout` runs them with 20,000 publishes.
package fanout
