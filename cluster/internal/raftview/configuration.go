package raftview

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
)

// Configuration is Raft's list of servers as of a particular log entry.
type Configuration struct {
	Index   uint64 // the index of the log entry
	Servers []raft.Server
}

// Contains reports whether id is a member.
func (c *Configuration) Contains(id member.ID) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return member.ID(s.ID) == id })
}

// Votes reports whether id is a voter.
func (c *Configuration) Votes(id member.ID) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return member.ID(s.ID) == id && s.Suffrage == raft.Voter })
}

// Committed returns the last committed configuration. The caller must not change it.
func (v *View) Committed() *Configuration { return v.committed.Load() }

// Commit records a committed configuration, and returns the previous one.
func (v *View) Commit(c *Configuration) (previous *Configuration) { return v.committed.Swap(c) }
