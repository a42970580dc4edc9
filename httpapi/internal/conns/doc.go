// Package conns keeps track of the clients' connections, which net/http serves. It limits their number, counts the
// memory of their requests, and closes them in a way that lets the last response arrive. DESIGN.md gives the reasons.
package conns
