// Package raftcontract tests what package cluster assumes about hashicorp/raft beyond its documentation.
// DEPENDENCIES.md lists the assumptions, and the code that relies on each.
//
// The tests run the library without any of our code, so a failure after an upgrade names what has changed.
package raftcontract
