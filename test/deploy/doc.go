// Package deploy validates the files in deploy/ against the Kubernetes API types and systemd, and
// runs the chart's pods and the backup jobs. It is a separate module, so that the main module does
// not depend on the Kubernetes API.
package deploy
