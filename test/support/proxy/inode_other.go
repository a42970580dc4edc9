//go:build !linux

package proxy

import "net"

// inodeOf finds no socket, so [ByOwner] identifies connections only on Linux.
func inodeOf(_, _ *net.TCPAddr) string { return "" }
