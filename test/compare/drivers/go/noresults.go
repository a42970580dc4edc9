//go:build noresults

package main

// withSmallResult lets the driver compile with the client of a baseline that is older than results.
func withSmallResult[Handler any](Handler) Handler { panic("this client has no results") }
