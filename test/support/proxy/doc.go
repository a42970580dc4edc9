// Package proxy is the TCP relay of the tests and the fault harness. It injects network faults between nodes, and
// between clients and servers.
//
// Each node has one listener in front of its peer port. The proxy identifies the source of a connection by
// asking the kernel which process owns the other end, so it needs no knowledge of the protocol. Faults are
// set for each direction: traffic from A to B has its own [Condition], separate from that of traffic from
// B to A.
//
// Invariants:
//
//   - The proxy may delay or withhold bytes, but never reorders, alters or drops them within an open
//     connection. Packet loss appears as a delay or a connection reset, as it does with TCP.
//   - A cut from A to B withholds the data from A to B in every connection between them, regardless of
//     which side dialed. The data arrives when the cut ends.
package proxy
