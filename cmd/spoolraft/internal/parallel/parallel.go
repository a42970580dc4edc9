package parallel

import (
	"sync"
	"sync/atomic"
)

// parallelReads is how many read requests a command has in flight at most.
const parallelReads = 8

// Read calls read(i) concurrently for each i from 0 to n-1. After the first error, it starts no
// further calls and returns that error.
func Read(n int, read func(i int) error) error {
	var (
		next   atomic.Int64
		failed atomic.Pointer[error]
		all    sync.WaitGroup
	)
	for range min(n, parallelReads) {
		all.Go(func() {
			for i := int(next.Add(1)); i <= n && failed.Load() == nil; i = int(next.Add(1)) {
				if err := read(i - 1); err != nil {
					failed.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	all.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}
