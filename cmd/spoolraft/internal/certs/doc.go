// Package certs loads the TLS certificates of the API and of peers, and issues them.
package certs
