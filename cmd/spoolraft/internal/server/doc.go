// Package server runs nodes: one for serve, and up to seven for dev.
//
// A node is a cluster.Node with HTTP servers in front of it. It shuts down in an order that
// loses nothing: it transfers leadership, stops accepting connections, ends long polls, lets
// requests in flight finish, and then closes the log.
//
// # Map of the files
//
//	serve.go, dev.go                         the two commands
//	security.go, sqs.go                      their key files and their SQS API; package settings has their flags
//	node.go, lameduck.go, signals.go         the start and the shutdown of one node
//	listeners.go, connections.go, hosts.go   the HTTP listeners and their limits
//	reload.go, filestatus.go, expiry.go      key and certificate files, and the warnings about them
//	lastbackup.go                            the age of the last backup, and when the next is late
//	queuefiles.go, declare*.go, ownapi.go    reading and declaring the queue files; refusedreport.go warns of those that fail
//	openports.go, gossipname.go              checks of the node's addresses
//	healthcheck.go, hold*.go, idle.go        the commands for containers and Kubernetes
//	traces.go, profiler.go                   tracing and profiling
package server
