// Command spoolraft is both the server and its command-line client.
//
// internal/cli holds the command tree and a map of the other packages, and internal/server
// runs the nodes for serve and dev. The client commands use only HTTP, through the client
// package, so they work with any server that implements the API.
//
// DESIGN.md gives the reasons for this design and the rejected alternatives.
package main
