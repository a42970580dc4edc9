package seam

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/storage"
)

// Hooks replace or wrap the parts of a node that the simulator controls. All must be set.
type Hooks struct {
	// Storage may wrap the stores and files of the data directory.
	Storage func(*storage.Tuning)
	// DiskSpace measures the file system that holds a path.
	DiskSpace func(path string) (free, size uint64, err error)
	// WrapFSM wraps the state machine that Raft drives.
	WrapFSM func(raft.ConfigurationStore) raft.ConfigurationStore
	// Accounts receives the function that reads the node's accounts of work under way, by their names.
	Accounts func(read func() map[string]int)
}

type key struct{}

// With returns a context that carries the hooks.
func With(ctx context.Context, h *Hooks) context.Context { return context.WithValue(ctx, key{}, h) }

// From returns the hooks of a context, or nil.
func From(ctx context.Context) *Hooks {
	h, _ := ctx.Value(key{}).(*Hooks)
	return h
}
