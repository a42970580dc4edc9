// Package applications runs four small applications on three real nodes, while responses are dropped and
// leaders and workers are killed. A shop with an outbox and an inbox must charge each order once, an
// indexer on a coalescing queue must end with each document's latest version, a Django project must run
// exactly its committed tasks, and a document service must know how each of its jobs has ended.
// The package has only tests, which also run the inbox guide and publish to a topic.
// `make test-applications` and `make test-fanout` run them at full size.
package applications
