// Package deadconn keeps new requests to a user's service away from connections that have gone silent. Behind a
// load balancer, the address still works then, but net/http would keep using the connections that it has.
//
// It has two rules:
//
//   - After a request has timed out, later requests to its host use new connections. A wrong suspicion costs a
//     handshake for each connection, so this happens at most once in 30 seconds.
//   - An HTTP/2 connection gets no more requests once one has waited for eight seconds.
//
// It never ends a request, because that could run a job twice. An outage of the network looks like a dead host,
// some servers hang up on frequent pings, and a process whose only thread is busy ignores them.
//
// The Go client has its own transport for requests to nodes, because a copy of its directory must compile.
package deadconn
