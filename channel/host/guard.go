package host

import (
	"fmt"
	"runtime/debug"
)

// guarded converts a panic in run to an error. Every node loads the same configurations, also
// after a restart, so a library that panics on one of them would otherwise crash the whole
// cluster. With an error, the result is always the zero value and never an interface that holds
// a nil pointer.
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
