// Package settings reads and validates the settings of a node. "serve" runs a node with them, and "cluster prepare"
// checks the files that it writes by the same rules.
package settings
