package applications

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const (
	editors = 50
	// indexTime is how long a run takes. Edits that arrive meanwhile must get another run.
	indexTime = 20 * time.Millisecond
	// indexerArgument makes the test binary run as an indexer.
	indexerArgument = "indexer"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == indexerArgument {
		log.Fatal(runIndexer(os.Args[2], os.Args[3]))
	}
	m.Run()
}

// runIndexer appends each message, which is a document and its version, to the index as a line. The process
// kills itself in the middle of the run with the number fatalRun.
func runIndexer(path, fatalRun string) error {
	index, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	c, err := client.New(client.Config{Nodes: strings.Split(os.Getenv("SPOOLER_API"), ","), Key: os.Getenv("SPOOLER_KEY")})
	if err != nil {
		return err
	}
	var runs atomic.Int64
	worker := client.Consumer{Client: c, Queue: "reindex", Workers: 8, Handle: func(_ context.Context, d *client.Delivery) error {
		time.Sleep(indexTime)
		if strconv.FormatInt(runs.Add(1), 10) == fatalRun {
			return self.Kill()
		}
		_, err := fmt.Fprintf(index, "%s\n", d.Payload)
		return err
	}}
	return worker.Run(context.Background())
}

func TestEveryDocumentEndsAtItsLatestVersion(t *testing.T) {
	testtier.Need(t, testtier.All, "starts processes")
	documents, versions, leaderKills := 100, 30, 2
	if testtier.Runs(testtier.Nightly) {
		documents, versions, leaderKills = 1000, 100, 9
	}
	c := startFaultyCluster(t, "send")
	c.createQueue("reindex", client.Settings{Coalesce: new("throttle")})
	index := filepath.Join(t.TempDir(), "index")
	binary, err := os.Executable()
	must(t, err)
	indexers := c.supervisor()
	for range 2 { // Each document needs a run, so at least one of the two reaches its fatal run.
		indexers.run(binary, indexerArgument, index, strconv.Itoa(documents/2))
	}

	var sent atomic.Int64
	var editing sync.WaitGroup
	t.Cleanup(editing.Wait)
	perRound := versions / (leaderKills + 1)
	for round := range leaderKills + 1 {
		leader := c.awaitLeader()
		for editor := range editors {
			editing.Go(func() {
				for version := round*perRound + 1; version <= (round+1)*perRound; version++ {
					for document := editor; document < documents; document += editors {
						c.edit(document, version)
						sent.Add(1)
					}
				}
			})
		}
		if round < leaderKills {
			await.Until(t, "half of the round's edits", func() bool { return sent.Load() >= int64(documents*(round*perRound+perRound/2)) })
			c.crash(leader)
		}
		editing.Wait()
	}
	await.UntilState(t, "an empty queue", func() (bool, client.Stats) { s := c.stats("reindex"); return s.Total == 0, s })

	latest, runs := readIndex(t, index)
	for document := range documents {
		if latest[document] != versions {
			t.Errorf("document %d is indexed at version %d, want %d", document, latest[document], versions)
		}
	}
	c.checkFaults()
	s := c.stats("reindex")
	t.Logf("%d edits of %d documents took %d runs, with %d replaced messages and %d killed workers", sent.Load(), documents, runs, s.ReplacedTotal, indexers.killed.Load())
	if s.AddedTotal != sent.Load() {
		t.Errorf("%d edits stored %d messages", sent.Load(), s.AddedTotal)
	}
	if s.ReplacedTotal == 0 || indexers.killed.Load() == 0 {
		t.Error("the test needs both replaced messages and killed workers")
	}
}

// edit asks for a version of a document to be indexed. The payload has the version, which a real application
// would read from its database, so that no earlier message can stand in for a lost one.
func (c *faultyCluster) edit(document, version int) {
	text := fmt.Sprint(document, version)
	_, err := c.Send(c.t.Context(), "reindex", client.Message{Payload: []byte(text), Key: text, Group: strconv.Itoa(document)})
	if err != nil {
		c.t.Errorf("version %d of document %d: %v", version, document, err)
	}
}

// readIndex returns the highest version of each document, and the number of finished runs. Like a search
// engine with external versions, it ignores an older version from a worker that had lost its lease.
func readIndex(t *testing.T, path string) (latest map[int]int, runs int) {
	text, err := os.ReadFile(path)
	must(t, err)
	latest = map[int]int{}
	for line := range strings.Lines(string(text)) {
		var document, version int
		_, err := fmt.Sscan(line, &document, &version)
		must(t, err)
		latest[document] = max(latest[document], version)
		runs++
	}
	return latest, runs
}
