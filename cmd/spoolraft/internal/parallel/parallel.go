package parallel

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// parallelReads is how many read requests a command has in flight at most.
const parallelReads = 8

// Read calls read(i) concurrently for each i from 0 to n-1. After the first error, it starts no
// further calls and returns that error.
func Read(n int, read func(i int) error) error {
	reads, failed := errgroup.WithContext(context.Background())
	reads.SetLimit(parallelReads)
	for i := range n {
		reads.Go(func() error {
			if failed.Err() != nil {
				return nil
			}
			return read(i)
		})
	}
	return reads.Wait()
}
