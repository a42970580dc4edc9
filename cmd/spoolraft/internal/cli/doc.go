// Package cli implements the commands that call a running server's API, the saved contexts that say how to reach
// it, and the root of the command tree.
//
// Scripts may rely on each command's exit code; see package exit. Standard output
// carries only the result, as a table or, with --json, as JSON. Everything else goes to
// standard error.
//
// # Map of the files
//
// A command's files start with its name, such as backup, channel, cluster, export, key, queue, schedule, spool and topic.
// These hold other commands, or what commands share:
//
//	cli.go                      the command tree, and the exit code of an error
//	remote.go, context.go       connection flags, the client, and saved contexts
//	send.go, receive.go         send and publish; recv
//	settle.go                   ack, nack, fail, release, discard and renew
//	work.go                     the flags and the help of work
//	messages.go, job.go         messages, inspect and recover; bulk jobs, such as queue purge and queue move
//	delivery.go, leftout.go     how a message is shown, and notes on those that a command passed over
//	settings.go                 the flags of queue settings
//	fault*.go                   fault rules, and the tests of producers and consumers
//	input.go, output.go         standard input; tables
//	empty.go, text.go           rules for the values of all flags
//	suggest.go, complete.go     hints for mistyped commands; shell completion
//	system_*.go                 what differs on Windows
//
// A new command gets its connection flags from [remote.command], and is added in [newRoot] or to its parent.
//
// The packages beside this one do the rest:
//
//	apply       the plan of apply; queuefile reads its files
//	offline     restore, backup verify, debug, cert, the sources of export, and the cluster commands that work on a data directory
//	imports     send and publish with --lines or --batch
//	worker      the jobs that work runs
//	server      serve, dev and healthcheck
//	settings    the settings of serve
//	bench       the load generator
//	faulttest   the checks of the fault tests
//	prepare     the files of "cluster prepare", whose command is here because it saves a context
//	exit, term  exit codes and signals; printing, and the type of duration flags
package cli
