// Package certs loads TLS certificates for the API and for peers, and creates certificates for
// development.
package certs
