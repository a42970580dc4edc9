// Package goprogram uses a node's data as a Go program for release 28ffecaa would. That release neither
// compressed nor shared payloads, so these tests use only its names, and expect the sent bytes of each message.
package goprogram
