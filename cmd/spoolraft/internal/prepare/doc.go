// Package prepare writes the files that the nodes of a secure cluster need.
//
// A prepared directory contains:
//
//	ca.crt, ca.key   the cluster's CA
//	admin.key        the first API key
//	cluster.json     the addresses of the nodes, and the names that all nodes share
//	nodes/NAME/      everything that one node needs
//
// A secret that exists is never written again. A node's directory appears complete or not at
// all, so a run that was interrupted can be repeated.
package prepare
