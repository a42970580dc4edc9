// Package recovery benchmarks how real nodes catch up: with a large backlog in `make measure-recovery`, and with a long
// log in `make measure-catch-up`. The benchmarks need Linux.
package recovery
