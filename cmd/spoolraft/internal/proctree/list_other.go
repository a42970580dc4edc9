//go:build !linux && !windows && !darwin

package proctree

func (table) list(int) (all []process, ok bool) { return nil, false }
