// Package worker carries out "spoolraft work", whose flags are in package cli.
//
// worker.go receives messages and handles signals. For each message, job.go runs a command with package proctree, or
// url.go calls a service with package push. The tests of package cli run the whole command.
package worker
