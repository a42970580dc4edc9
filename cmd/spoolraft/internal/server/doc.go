// Package server runs nodes: one for serve, and up to seven for dev.
//
// A node is a cluster.Node with HTTP servers in front of it. It shuts down in an order that
// loses nothing: it transfers leadership, stops accepting connections, ends long polls, lets
// requests in flight finish, and then closes the log.
package server
