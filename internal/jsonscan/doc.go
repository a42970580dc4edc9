// Package jsonscan reads and writes JSON for the HTTP APIs and for filters, without copying it and
// without altering the strings in it.
package jsonscan
