// Package installed finds the settings of the node that systemd runs on this machine, so that commands on its
// data directory need no flags.
package installed
