// Package networks runs real nodes in network namespaces of their own, and breaks their networks in ways that
// loopback cannot. It needs root on Linux. With -binary, it tests another build of the server.
package networks
