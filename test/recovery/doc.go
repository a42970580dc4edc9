// Package recovery benchmarks real nodes with a large backlog: replacing a node, catching up, scrubbing
// and repairing. `make measure-recovery` runs the benchmarks. They need Linux, and root to mount small
// file systems.
package recovery
