// Package deploy validates the files in deploy/ against the Kubernetes API types, systemd, and
// the flags of the serve command. It is a separate module, so that the main module does not
// depend on the Kubernetes API.
package deploy
