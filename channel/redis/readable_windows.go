package redis

import "net"

// isReadable cannot tell on Windows, so the first command on a closed connection fails there.
func isReadable(net.Conn) bool { return false }
