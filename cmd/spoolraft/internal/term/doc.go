// Package term has what all commands share at the terminal: printing, escaping untrusted text, and the forms of times
// and durations.
package term
