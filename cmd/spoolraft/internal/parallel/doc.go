// Package parallel runs the many read requests of one command a few at a time.
package parallel
