// Package operations holds docs/operations.md, docs/commands.md, docs/security.md,
// docs/channels.md and docs/deploying.md to what happens: a test runs the commands of a
// page on real nodes, in their order. A benchmark measures what jobs cost the others.
package operations
