//go:build !linux

package rawdisk

import "errors"

// Evict does nothing on this system.
func Evict(string) {}

func readDirect(string, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }
