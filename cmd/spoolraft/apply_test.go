package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/faulttest"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// applyArgs writes some files, and returns the command line that applies them.
func applyArgs(t *testing.T, members []*member, files map[string]string, flags ...string) []string {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var nodes []string
	for _, m := range members {
		nodes = append(nodes, "http://"+m.http)
	}
	return append([]string{"apply", dir, "--key", "any", "--api", strings.Join(nodes, ",")}, flags...)
}

// filesOfRound changes both lasting subscribers, and replaces ten others.
func filesOfRound(round int) map[string]string {
	files := map[string]string{"audit.yaml": fmt.Sprint("maxRetries: ", round), "billing.yaml": ""}
	topic := fmt.Sprintf("subscriptions:\n  audit: {deadLetterQueue: r%d-0}\n  billing: {filter: {type: [paid, other%[1]d]}}\n", round)
	for i := range 10 {
		files[fmt.Sprintf("r%d-%d.yaml", round, i)] = ""
		topic += fmt.Sprintf("  r%d-%d:\n", round, i)
	}
	files["orders.topic.yaml"] = topic
	return files
}

func TestApplyUnderPublishesAndLeaderKills(t *testing.T) {
	testtier.Need(t, testtier.All, "waits for several elections")
	needsProcesses(t)
	t.Parallel()
	members := newCluster(t)
	c, repeats := clientOf(t, members...), 0
	apply := func(round int) {
		args := applyArgs(t, members, filesOfRound(round), "--prune", "--force")
		await.UntilState(t, "apply succeeds", func() (bool, string) {
			got := runCLI(t, nil, args...)
			if got.code != exit.Done {
				repeats++
			}
			return got.code == exit.Done, got.stderr
		})
	}
	apply(0)

	var (
		published  []string
		stop       atomic.Bool
		publishing sync.WaitGroup
	)
	finish := func() { stop.Store(true); publishing.Wait() }
	defer finish()
	publishing.Go(func() {
		for !stop.Load() {
			key := fmt.Sprint(len(published))
			if _, err := c.Publish(t.Context(), "orders", api.Message{Payload: []byte(key), Key: key, Attributes: map[string]string{"type": "paid"}}); err != nil {
				t.Error(err)
				return
			}
			published = append(published, key)
		}
	})
	for round := 1; round <= 20; round++ {
		if round%5 != 0 {
			apply(round)
			continue
		}
		victim := leader(t, members)
		var killing sync.WaitGroup
		killing.Go(func() { // The leader dies as soon as the first step is visible.
			for t.Context().Err() == nil {
				if _, err := c.Queue(t.Context(), fmt.Sprintf("r%d-0", round)); err == nil {
					victim.proc.Kill()
					return
				}
			}
		})
		apply(round)
		killing.Wait()
		victim.start()
		victim.awaitReady()
	}
	finish()

	for _, queue := range []string{"audit", "billing"} {
		if got, err := faulttest.Payloads(t.Context(), c, queue); err != nil || len(got) == 0 || !slices.Equal(got, published) {
			t.Errorf("%s has %d messages, which are not the %d published ones: %v", queue, len(got), len(published), err)
		}
	}
	t.Logf("%d publishes, and %d runs that had to be repeated", len(published), repeats)
}

func TestApplyChecksMoreThanAPageOfQueues(t *testing.T) {
	testtier.Need(t, testtier.All, "creates a thousand queues")
	needsProcesses(t)
	files := map[string]string{}
	for i := range 1001 {
		files[fmt.Sprint("q", i, ".yaml")] = "maxRetries: 3\ndedupWindowSeconds: 60\n"
	}
	args := applyArgs(t, newCluster(t), files)
	for _, flag := range []string{"--prune", "--check"} {
		start := time.Now()
		if got := runCLI(t, nil, append(args, flag)...); got.code != exit.Done {
			t.Fatalf("%s: %s", flag, got.stderr)
		}
		t.Logf("apply %s took %v", flag, time.Since(start))
	}
}
