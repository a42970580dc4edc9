// Package check tests the time limit of "make check", which tools/test-within.sh enforces.
package check
