package storage

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startOn opens a directory as a node does, and returns its identity and why the node may not run.
func startOn(t *testing.T, dir string) (*Identity, error) {
	t.Helper()
	cfg := &Config{Dir: dir, NodeID: "a", Logger: slog.New(slog.DiscardHandler), Tuning: DefaultTuning()}
	s, err := Open(cfg, Hooks{Fsync: func(time.Duration) {}, Silence: func(bool) {}, Fatal: func(error) {}}, hclog.NewNullLogger())
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if err := s.ID.Ended(dir); err != nil || s.ID.ClusterID == "" {
		return s.ID, err
	}
	s.ID.Unstarted = false
	return s.ID, errors.Join(s.ID.Save(dir), s.RetireOtherData())
}

// stopsANode reports whether the directory's identity, as it stands, keeps a node from serving its data.
func stopsANode(t *testing.T, dir string) bool {
	t.Helper()
	id, err := readIdentity(dir)
	noError(t, err)
	return id.Swapping || id.Retired == RetiredReplaced
}

// clusterIn returns the cluster that both the identity and the state in dir belong to.
func clusterIn(t *testing.T, dir string) string {
	t.Helper()
	r, err := Examine(dir)
	noError(t, err)
	r.Close()
	return r.ClusterID
}

func TestASwapSurvivesACrashAfterEveryStep(t *testing.T) {
	testtier.Need(t, testtier.All, "takes long")
	t.Parallel()
	for crash, more := 0, true; more; crash++ {
		dir := t.TempDir()
		restoreInto(t, dir, false)
		building, notes := filepath.Join(dir, buildingDir), filepath.Join(dir, "notes")
		restoreInto(t, building, false)
		noError(t, os.WriteFile(notes, nil, 0o600))
		before, after := clusterIn(t, dir), clusterIn(t, building)
		aside, err := beginSwap(dir)
		noError(t, err)
		for attempt, limit := range []int{crash, crash / 3} { // The process that resumes the swap crashes too.
			if progress, _ := readIdentity(dir); progress.Swapping {
				steps := swapSteps(dir, progress)
				more = more && (attempt > 0 || crash < len(steps))
				for _, step := range steps[:min(limit, len(steps))] {
					noError(t, step())
				}
			}
			if !stopsANode(t, dir) && clusterIn(t, dir) != after {
				t.Fatalf("after step %d, a node would serve the old data", crash)
			}
		}
		if crash%2 == 0 {
			clusterIn(t, dir) // A command resumes the swap instead of the node.
		}
		if id, err := startOn(t, dir); err != nil || id.ClusterID != after || clusterIn(t, dir) != after || Exists(building) || !Exists(notes) {
			t.Fatalf("after step %d, the node has %+v: %v", crash, id, err)
		}
		if _, err := startOn(t, aside); !errors.Is(err, RetiredReplaced) || clusterIn(t, aside) != before {
			t.Fatalf("after step %d, the old data gives %v", crash, err)
		}
	}
}

func TestAResetCanBeUndoneUntilItIsPruned(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	aside, err := Reset(dir)
	noError(t, err)
	if again, err := Reset(dir); again != "" || err != nil {
		t.Errorf("a second reset: %q, %v", again, err)
	}
	if id, err := startOn(t, dir); err != nil || !id.JoinOnly || id.ClusterID != "" {
		t.Errorf("the reset node has %+v: %v", id, err)
	}
	if _, err := Prune(dir); err == nil {
		t.Fatal("the only copy of the data was deleted")
	}
	r, err := Examine(aside)
	noError(t, err)
	if !r.Replaced {
		t.Error("the old data passes for current")
	}
	cluster, err := r.Recover(dir)
	noError(t, err)
	r.Close()
	_, err = startOn(t, dir)
	noError(t, err)
	if deleted, err := Prune(dir); err != nil || Exists(aside) || clusterIn(t, dir) != cluster {
		t.Errorf("deleted %q: %v", deleted, err)
	}
}

func TestReinstateUndoesWhatHasNotServed(t *testing.T) {
	reset := func(dir string) {
		_, err := Reset(dir)
		noError(t, err)
	}
	start := func(dir string) {
		_, err := startOn(t, dir)
		noError(t, err)
	}
	restore := func(dir string) { restoreInto(t, dir, true) }
	for name, c := range map[string]struct {
		steps  []func(string)
		undone bool
	}{
		"a reset":                   {[]func(string){reset}, true},
		"two resets with a start":   {[]func(string){reset, start, reset, start}, true},
		"two restores":              {[]func(string){restore, restore}, true},
		"a restore that has served": {[]func(string){restore, start}, false},
	} {
		dir := t.TempDir()
		restore(dir)
		start(dir)
		before := clusterIn(t, dir)
		for _, step := range c.steps {
			step(dir)
		}
		for range 2 {
			_, _, err := Reinstate(dir)
			noError(t, err)
		}
		if id, err := startOn(t, dir); err != nil || (id.ClusterID == before) != c.undone || clusterIn(t, dir) != id.ClusterID {
			t.Errorf("%s: the node has %+v: %v", name, id, err)
		}
	}
}

func TestReinstateDoesNotReachPastDamagedData(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		restoreInto(t, dir, true)
		_, err := startOn(t, dir)
		noError(t, err)
	}
	noError(t, os.WriteFile(filepath.Join(dir, IdentityFile), []byte("damage"), 0o600))
	_, err := Reset(dir)
	noError(t, err)
	_, _, err = Reinstate(dir)
	noError(t, err)
	if id, err := startOn(t, dir); err != nil || id.ClusterID != "" {
		t.Errorf("the node is back in a cluster that a restore has replaced: %+v, %v", id, err)
	}
}

func TestOldDataIsCountedAndGuarded(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	aside, err := Reset(dir)
	noError(t, err)
	before, shared := OldBytes(dir), filepath.Join(dir, "payloads")
	noError(t, os.WriteFile(shared, make([]byte, 1000), 0o600))
	noError(t, os.Link(shared, filepath.Join(aside, "payloads")))
	if before == 0 || OldBytes(dir) != before {
		t.Errorf("a shared file takes the old data from %d bytes to %d", before, OldBytes(dir))
	}
	noError(t, os.Remove(shared))
	if got := OldBytes(dir); got != before+1000 {
		t.Errorf("its last link takes the old data from %d bytes to %d", before, got)
	}

	id, err := LoadIdentity(dir, "a")
	noError(t, err)
	id.ClusterID, id.Bootstrapped = "c", true
	noError(t, id.Save(dir))
	if _, err := Prune(dir); !errors.Is(err, ErrStillNeeded) {
		t.Errorf("a member that has not caught up gives %v", err)
	}
	if deleted, err := DeleteOldData(dir); err != nil || len(deleted) != 1 || OldBytes(dir) != 0 {
		t.Errorf("deleted %q: %v", deleted, err)
	}
}

func TestPruneAcceptsAnIdentityWithJoinOnlyButWithoutNeedsOld(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	_, err := Reset(dir)
	noError(t, err)
	id, err := LoadIdentity(dir, "a")
	noError(t, err)
	joined := Identity{Format: FirstFormat, NodeID: "a", InstanceID: id.InstanceID, ClusterID: "c", Bootstrapped: true, JoinOnly: true}
	noError(t, joined.Save(dir))
	if deleted, err := Prune(dir); err != nil || len(deleted) != 1 {
		t.Errorf("deleted %q: %v", deleted, err)
	}
}

func TestAResetNodeMayTakeAnotherName(t *testing.T) {
	withData, empty := t.TempDir(), t.TempDir()
	restoreInto(t, withData, false)
	for _, dir := range []string{withData, empty} {
		_, err := Reset(dir)
		noError(t, err)
		if id, err := LoadIdentity(dir, "b"); err != nil || id.NodeID != "b" {
			t.Errorf("the node has %+v: %v", id, err)
		}
	}
}

func TestAnIdentityInTheFencedFormatIsRead(t *testing.T) {
	for name, stored := range map[string]Identity{
		"a reset without a name": {JoinOnly: true},
		"a swap":                 {Swapping: true},
		"replaced data":          {NodeID: "a", InstanceID: member.NewInstance(), ClusterID: "c", Retired: RetiredReplaced, LogVersion: 31},
		"an isolated copy":       {NodeID: "a", InstanceID: member.NewInstance(), ClusterID: "c", Isolated: true, LogVersion: 33},
	} {
		dir, want := t.TempDir(), stored
		if want.Format = FirstFormat; want.LogVersion != 0 {
			want.Format = LastFormat
		}
		stored.Format = fencedFormat
		noError(t, stored.Save(dir))
		if got, err := readIdentity(dir); err != nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s is read as %+v: %v", name, got, err)
		}
	}
}

func TestRepeatedRestoresRememberTheClusterThatRan(t *testing.T) {
	dir := t.TempDir()
	restoreInto(t, dir, false)
	ran, err := startOn(t, dir)
	noError(t, err)
	for range maxReplaced + 1 {
		restoreInto(t, dir, true)
	}
	if id, err := readIdentity(dir); err != nil || !strings.Contains(id.Replaces, ran.ClusterID) {
		t.Errorf("%+v does not replace %s: %v", id, ran.ClusterID, err)
	}
}

func TestResetTakesDamagedDataButNoOtherDirectory(t *testing.T) {
	dir := t.TempDir()
	noError(t, os.Mkdir(filepath.Join(dir, walDir), 0o700))
	if _, err := Reset(dir); err == nil {
		t.Error("a directory such as /var was reset")
	}
	noError(t, os.WriteFile(filepath.Join(dir, IdentityFile), []byte("damaged"), 0o600))
	aside, err := Reset(dir)
	noError(t, err)
	if kept, _ := os.ReadFile(filepath.Join(aside, IdentityFile)); string(kept) != "damaged" {
		t.Errorf("the old identity is %q", kept)
	}
	_, err = startOn(t, dir)
	noError(t, err)
}

// The configuration names a subdirectory after each of two restores, and is then rolled back.
func TestOnlyTheLatestOfNestedDirectoriesServes(t *testing.T) {
	top := t.TempDir()
	second, third := filepath.Join(top, "2"), filepath.Join(top, "3")
	refused := func(dirs ...string) {
		t.Helper()
		for _, dir := range dirs {
			if _, err := startOn(t, dir); !errors.Is(err, RetiredReplaced) {
				t.Errorf("%s: %v", dir, err)
			}
		}
	}
	for i, dir := range []string{top, second, third} { // A node has run on each, and has marked no other as replaced.
		restoreInto(t, dir, false)
		id, err := readIdentity(dir)
		noError(t, err)
		id.Unstarted = false
		noError(t, id.start(dir, time.Now().Add(time.Duration(i)*time.Minute)))
	}
	refused(second)
	if _, err := startOn(t, third); err != nil || !stopsANode(t, top) {
		t.Errorf("the latest directory did not retire the first: %v", err)
	}
	if id, err := startOn(t, filepath.Join(top, "mistyped")); err != nil || !id.JoinOnly {
		t.Errorf("a new directory may bootstrap a cluster: %v", err)
	}
	r, err := Examine(top)
	noError(t, err)
	if _, err := r.Recover(top); err == nil || !strings.Contains(err.Error(), third) {
		t.Errorf("the abandoned data was recovered over the current: %v", err)
	}
	r.Close()

	restoreInto(t, top, true)
	refused(second, third)
	if _, err := startOn(t, filepath.Join(top, "new")); err == nil || !strings.Contains(err.Error(), "--data "+top) {
		t.Errorf("a node starts empty inside restored data: %v", err)
	}
	_, err = startOn(t, top)
	noError(t, err)
}
