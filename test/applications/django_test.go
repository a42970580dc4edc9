//go:build unix

package applications

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// TestEachCommittedDjangoTaskRuns runs the project in testdata/django, with the package from a built wheel.
// Every fifth transaction rolls back, one task kills its worker, and the leader is killed meanwhile.
func TestEachCommittedDjangoTaskRuns(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	orders := 40
	if testtier.Runs(testtier.Nightly) {
		orders = 1000
	}
	python, db, c := pythonEnv(t), startPostgres(t), startFaultyCluster(t, "send")
	db.sql("CREATE TABLE orders (number int PRIMARY KEY, task text); CREATE TABLE runs (number int NOT NULL, order_existed bool NOT NULL);")
	project := filepath.Join(checkout(t), "test/applications/testdata/django")
	for _, file := range []string{"settings.py", "shop.py"} {
		read(t, filepath.Join(project, file)) // Go's test cache tracks only the files that this process reads.
	}
	programs := c.supervisor(append(db.env, "PYTHONPATH="+project+":"+installWheel(t, python), "DJANGO_SETTINGS_MODULE=settings",
		"PYTHONPYCACHEPREFIX="+filepath.Join(checkout(t), "out/python/bytecode"), "PYTHONDONTWRITEBYTECODE=")...)
	shop := func(call string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), python, "-c", "import django; django.setup(); import shop; shop."+call)
		cmd.Env = programs.env
		return cmd
	}
	migrate := exec.CommandContext(t.Context(), python, "-m", "django", "migrate")
	migrate.Env = programs.env
	output(t, migrate)
	c.createQueue("default", client.Settings{}) // Its short lease soon returns the tasks of the killed worker.
	for range 2 {
		programs.run(python, "-m", "django", "spoolraft_work", "--concurrency", "4")
	}

	leader, ordered := c.awaitLeader(), make(chan error, 1)
	go func() {
		out, err := shop(fmt.Sprintf("order(%d)", orders)).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, out)
		}
		ordered <- err
	}()
	awaitAcked := func(count int) {
		await.UntilState(t, "tasks are acked", func() (bool, client.Stats) {
			s := c.stats("default")
			return s.AckedTotal >= int64(count), s
		})
	}
	committed := orders - orders/5
	awaitAcked(committed / 4)
	c.crash(leader)
	db.sql("CREATE TABLE leader_was_killed ()")
	must(t, <-ordered)
	awaitAcked(committed)
	// A task whose send lost its response can finish before a worker sends it again, and is READY until then.
	await.UntilState(t, "the outbox is empty", func() (bool, string) {
		rows := db.sql("SELECT count(*) FROM spoolraft_outbox")
		return rows == "0", rows
	})

	c.checkFaults()
	if programs.killed.Load() != 1 {
		t.Errorf("%d workers were killed, want 1", programs.killed.Load())
	}
	if stored := c.stats("default").AddedTotal; stored != int64(committed) {
		t.Errorf("%d tasks were stored, want %d", stored, committed)
	}
	ran := db.sql("SELECT count(DISTINCT number), count(*) FILTER (WHERE NOT order_existed OR number % 5 = 0) FROM runs")
	if want := strconv.Itoa(committed) + "|0"; ran != want {
		t.Errorf("the numbers of tasks that ran, and of runs without a committed order, are %s, want %s", ran, want)
	}
	if right := output(t, shop("count_right_results()")); right != strconv.Itoa(committed) {
		t.Errorf("%s of %d tasks have the right result", right, committed)
	}
	t.Logf("%d of %d tasks were committed, and they ran %s times", committed, orders, db.sql("SELECT count(*) FROM runs"))
}

// installWheel builds the Python package, and returns the directory in which it is installed.
func installWheel(t *testing.T, python string) string {
	wheels, site := t.TempDir(), t.TempDir()
	pip := func(args ...string) {
		cmd := exec.Command(python, append([]string{"-m", "pip", "--quiet", "--disable-pip-version-check"}, args...)...)
		cmd.Env = testtool.Env(t, testtool.Python)
		output(t, cmd)
	}
	pip("wheel", "--no-deps", "--wheel-dir", wheels, filepath.Join(checkout(t), "clients/python"))
	pip("install", "--no-deps", "--no-index", "--find-links", wheels, "--target", site, "spoolraft")
	return site
}
