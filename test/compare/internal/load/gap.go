package load

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	sendInterval    = 10 * time.Millisecond
	sendsAfterFault = 30 // per client; enough that a few late responses from the old leader do not end the measurement
	recoveryTimeout = time.Minute
)

// LongestGap calls the function fault after the plan's warm-up. It returns the longest period after that
// call in which no operation succeeded. Each client pauses briefly between operations, and repeats a
// failed operation with the same key. The measurement ends when all clients have recovered.
func LongestGap(ctx context.Context, plan Plan, clients []Client, fault func() error) (longest time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, plan.Warmup+recoveryTimeout)
	defer cancel()
	payload := plan.payloads()
	successes, errs := make([][]time.Time, len(clients)), make([]error, len(clients))
	var faulted atomic.Bool
	var wg sync.WaitGroup
	for i, client := range clients {
		wg.Go(func() {
			for n := 0; len(successes[i]) < sendsAfterFault; time.Sleep(sendInterval) {
				if ctx.Err() != nil {
					errs[i] = errors.Join(fmt.Errorf("client %d did not recover within %v", i, recoveryTimeout), errs[i])
					return
				}
				if errs[i] = client(fmt.Sprint(i, "-", n), payload(n*len(clients)+i)); errs[i] != nil {
					continue
				}
				if n++; faulted.Load() {
					successes[i] = append(successes[i], time.Now())
				}
			}
		})
	}
	time.Sleep(plan.Warmup)
	previous := time.Now()
	faulted.Store(true)
	err = fault()
	wg.Wait()
	for _, at := range slices.SortedFunc(slices.Values(slices.Concat(successes...)), time.Time.Compare) {
		longest, previous = max(longest, at.Sub(previous)), at
	}
	return longest, errors.Join(err, errors.Join(errs...))
}
