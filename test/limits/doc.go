// Package limits tests requests that reach several documented limits at once, on real nodes with small
// disks and the smallest memory budget. It also tests that no crowd of requests takes a node
// beyond its budget, or harms another team, and it measures kept jobs and their waiters.
// It needs Linux, and root for the disks.
package limits
