// Package exit defines how a command ends: the exit codes, the errors that select them, and stop signals.
package exit
