package workload

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/jepsen/internal/client"
)

const (
	// The ballast exceeds the quota by many times the 10,000 expiries that a send may wait for in one log entry.
	expiringMessages = 150_000
	// ExpiriesQuota is the spool's limit on messages in the workload [Expiries].
	ExpiriesQuota = 20_000

	ballastSendTime = 10 * time.Second // Ballast that is sent later also expires later.
	expiryInRun     = 5 * time.Second
)

// expiries is the workload keyedSend in a spool that is far above its quota, until its ballast expires all at once.
// The state machine then puts off sends with the result catching_up, and their nodes propose them again.
type expiries struct{ *keyedSend }

// Fill implements Prefilled. It returns shortly before the ballast expires.
func (expiries) Fill(ctx context.Context, s *Session, _ int64) {
	retry := func(succeeds func() bool) {
		for !succeeds() && wait(ctx, backoff) {
		}
	}
	retry(func() bool { return s.API.CreateBallastQueue(ctx, s.anywhere()) })
	due := time.Now().Add(ballastSendTime)
	for range expiringMessages / client.BallastBatch {
		retry(func() bool { return s.API.SendBallast(ctx, s.anywhere(), due) })
	}
	retry(func() bool { return s.API.LimitMessages(ctx, s.anywhere(), ExpiriesQuota) })
	wait(ctx, time.Until(due.Add(client.BallastRetention-expiryInRun)))
}
