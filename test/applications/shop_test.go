//go:build unix

package applications

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// shopSize says how many orders there are, how often the leader is killed, and how often each fault of
// testdata/worker.py strikes.
type shopSize struct{ orders, leaderKills, strikes int }

func TestEachOrderIsChargedOnce(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	size := shopSize{orders: 300, leaderKills: 1, strikes: 2}
	if testtier.Runs(testtier.Nightly) {
		size = shopSize{orders: 10_000, leaderKills: 9, strikes: 25}
	}
	python := pythonEnv(t)
	t.Run("inbox", func(t *testing.T) {
		t.Parallel()
		if repeated := runShop(t, python, "inbox", size); repeated != 0 {
			t.Errorf("%d orders were charged more than once", repeated)
		}
	})
	t.Run("no inbox", func(t *testing.T) {
		t.Parallel()
		if runShop(t, python, "plain", size) == 0 {
			t.Error("no order was charged twice, so the faults do not test the inbox")
		}
	})
}

// runShop passes orders through the outbox guide's relay to workers with the given handler. Each order must
// be charged, and runShop returns how many were charged more than once.
func runShop(t *testing.T, python, handler string, size shopSize) (repeated int) {
	db := startPostgres(t)
	db.sql(recipe(t, "outbox.md", "outbox.sql") + recipe(t, "outbox.md", "inbox.sql") + "CREATE TABLE charges (order_id text NOT NULL);")
	c := startFaultyCluster(t, "send_batch")
	c.createQueue("orders", client.Settings{})

	modules, faults := t.TempDir(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(modules, "billing.py"), []byte(recipe(t, "outbox.md", "billing.py")), 0o600))
	imports := "PYTHONPATH=" + modules + ":" + filepath.Join(checkout(t), "clients/python/src")
	bytecode := "PYTHONPYCACHEPREFIX=" + filepath.Join(checkout(t), "out/python/bytecode") // Each restart would otherwise compile psycopg.
	programs := c.supervisor(append(db.env, imports, bytecode, "PYTHONDONTWRITEBYTECODE=")...)
	programs.run(python, "-c", recipe(t, "outbox.md", "relay.py"))
	for range 2 {
		programs.run(python, "-c", read(t, "testdata/worker.py"), handler, faults, strconv.Itoa(size.orders/size.strikes))
	}

	perRound := size.orders / (size.leaderKills + 1)
	for round := range size.leaderKills + 1 {
		leader, first := c.awaitLeader(), round*perRound
		db.sql(fmt.Sprintf("INSERT INTO outbox (payload) SELECT generate_series(%d, %d)::text", first, first+perRound-1))
		c.redriveUntilAcked(first + perRound/4)
		if round < size.leaderKills {
			c.crash(leader)
		}
	}
	c.redriveUntilAcked(size.orders)

	c.checkFaults()
	checkWorkerFaults(t, faults, size.strikes)
	if programs.killed.Load() == 0 {
		t.Error("no worker was killed")
	}
	orders, redriven := c.stats("orders"), c.stats("dead").DiscardedTotal
	if stored := orders.AddedTotal - redriven; stored != int64(size.orders) || redriven == 0 {
		t.Errorf("%d orders were stored and %d redriven, want %d and some", stored, redriven, size.orders)
	}
	var charged, charges int
	_, err := fmt.Sscanf(db.sql("SELECT count(*), sum(n), count(*) FILTER (WHERE n > 1) FROM (SELECT count(*) n FROM charges GROUP BY order_id) c"),
		"%d|%d|%d", &charged, &charges, &repeated)
	must(t, err)
	t.Logf("%d orders got %d charges, %d of them more than one, with %d killed workers and %d redriven messages", charged, charges, repeated, programs.killed.Load(), redriven)
	if charged != size.orders {
		t.Errorf("%d of %d orders were charged", charged, size.orders)
	}
	return repeated
}

// redriveUntilAcked returns dead letters to their queue, until that many orders have been acked.
func (c *faultyCluster) redriveUntilAcked(count int) {
	await.UntilState(c.t, "orders are acked", func() (bool, client.Stats) {
		if c.stats("dead").Total > 0 {
			_, err := c.OpenJob(c.t.Context(), "dead", client.Job{ID: rand.Text(), Action: "move", ToOrigin: true})
			must(c.t, err)
		}
		s := c.stats("orders")
		return s.AckedTotal >= int64(count), s
	})
}

// checkWorkerFaults counts the files that the workers' faults have left.
func checkWorkerFaults(t *testing.T, dir string, planned int) {
	for _, fault := range []string{"kill-before-commit", "kill-after-commit", "fail-before-commit", "fail-after-commit", "fail-after-redrive"} {
		struck, err := filepath.Glob(filepath.Join(dir, fault+".*"))
		must(t, err)
		if len(struck) != planned {
			t.Errorf("the fault %s struck %d times, want %d", fault, len(struck), planned)
		}
	}
}
