// Package deadconn makes an HTTP transport leave connections whose server has gone silent. Behind a load
// balancer, the address still works then, but net/http would keep using the connections that it has.
//
// It has these rules:
//
//   - After a request has timed out, later requests to its host use new connections. Requests in flight go on.
//     A wrong suspicion costs a handshake for each connection, so this happens at most once in 30 seconds.
//   - A connection is closed if its host ignores TCP keepalive probes.
//   - An HTTP/2 connection to a node is closed if no byte arrives on it in spite of a ping, while its address accepts
//     a new connection. HTTP/1.1 has no ping, so there only a timeout can tell a frozen server from a busy one.
//   - An HTTP/2 connection to a user's service gets no more requests once one has waited for eight seconds. It is
//     neither pinged nor closed, which could run a job twice: some servers hang up on frequent pings, and a
//     process whose only thread is busy ignores them while its siblings accept connections.
//
// The ping timeout of net/http is not used, because it closes a slow connection whose ping waits behind data.
//
// The Go client imports this package, so it may import only the standard library.
package deadconn
