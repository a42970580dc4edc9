// Package prepare writes the files that the nodes of a secure cluster need.
//
// A prepared directory contains:
//
//	ca.crt, ca.key   the cluster's CA
//	admin.key        the first API key
//	cluster.json     the addresses of the nodes, and the host names that all nodes share
//	settings.yaml    the settings of all nodes, which every run copies into their config.yaml
//	context          the name of the cluster's saved context
//	nodes/NAME/      everything that one node needs; a separate certificate for clients is in api/ or .api/
//	compose.json     the options for Docker Compose, if the nodes run under it
//	compose/NAME/    a node's Compose project, which every run derives from nodes/NAME
//	next-ca/         the new CA, while the CA is being changed
//	signer-only      present if peers trust only the first CA in ca.crt
//
// A secret is replaced only on request, and a certificate from elsewhere never is. Each node's directory is created atomically, so an
// interrupted run can be repeated.
package prepare
