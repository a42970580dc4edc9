package host

import (
	"fmt"
	"runtime/debug"
)

// guarded calls the run function, and converts a panic to an error. Every node loads the same
// configurations, also after a restart. Without this guard, a library that panics on one configuration
// would therefore crash the whole cluster.
//
// If guarded returns an error, its result is always the zero value, and never an interface that holds a
// nil pointer.
func guarded[T any](h *Host, run func() (T, error)) (result T, err error) {
	defer func() {
		if p := recover(); p != nil {
			h.config.Logger.Error("a channel recovered from a panic, which is a bug in spoolraft", "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("internal error (see the node's log): %v", p)
		}
	}()
	made, err := run()
	if err != nil {
		return result, err
	}
	return made, nil
}
