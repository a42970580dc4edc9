// Package fanout is empty, and exists because releases had it. The test of publishes under faults is in test/applications.
package fanout
