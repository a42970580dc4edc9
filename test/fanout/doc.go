// Package fanout checks on real processes that a message that is published to a topic with a deduplication
// key reaches each subscribed queue once, while responses are lost and leaders are killed. It has only
// tests. `make test-fanout` runs them with 20,000 publishes.
package fanout
