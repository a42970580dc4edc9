package apikey

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// testCluster is a fake cluster with one state machine. Its local list of stored API keys is always empty,
// as on a follower that has fallen behind.
type testCluster struct {
	machine *fsm.Machine
	index   uint64
	onRead  func() error
}

func newTestCluster(t *testing.T) *testCluster {
	c := &testCluster{machine: fsm.New(), onRead: func() error { return nil }}
	c.apply(t, &fsm.Command{Op: fsm.OpInit, ClusterID: "test", Secret: fsm.Secret{1}})
	return c
}

func (c *testCluster) Do(_ context.Context, command *fsm.Command) (fsm.Result, error) {
	c.index++
	return c.machine.Apply(c.index, fsm.Batch{NowMs: 1, Commands: []fsm.Command{*command}})[0], nil
}

func (c *testCluster) Read(_ context.Context, q fsm.Query) (fsm.QueryResult, error) {
	if err := c.onRead(); err != nil {
		return fsm.QueryResult{}, err
	}
	return c.machine.Read(1, q), nil
}

func (c *testCluster) Documents(fsm.DocumentKind) ([]fsm.DocumentInfo, <-chan struct{}) {
	return nil, nil
}

func (c *testCluster) apply(t *testing.T, command *fsm.Command) {
	t.Helper()
	if r, _ := c.Do(t.Context(), command); r.Code != fsm.CodeOK {
		t.Fatalf("the command got code %d", r.Code)
	}
}

func TestLifeOfStoredKey(t *testing.T) {
	c, masters := newTestCluster(t), new(Masters)
	masters.Replace([][]byte{[]byte("master")})
	s, digest := NewStore(c, nil, masters), DigestOf("ops")
	d, _ := ParseRequest(`{"name":"shop","scopes":["read","send"],"spools":["a","b"]}`)
	change, err := s.Plan(t.Context(), someDigest, d, time.UnixMilli(5))
	command, created := change.Command, change.Creates()
	if want := `{"name":"shop","scopes":["send","read"],"spools":["a","b"],"createdAtMs":5}` + "\n"; err != nil || !created || command.Payload != want {
		t.Fatalf("got %+v, %v, %v", command, created, err)
	}
	c.apply(t, command)
	id, _, _ := s.IssueCredential(digest)
	if credential, err := s.FindCredential(id); err != nil || credential.Digest != digest {
		t.Errorf("the credential of a new key was not found at the leader: %v", err)
	}
	if change, _ := s.Plan(t.Context(), someDigest, d, time.UnixMilli(9)); change.Creates() || change.Now.CreatedAtMs != 5 {
		t.Errorf("a second put created the key again: %+v", change)
	}
	if found, err := s.Evict(t.Context()); found || err != nil {
		t.Errorf("a valid key was evicted: %v", err)
	}

	if k, err := s.Find(digest); err != nil || k.Scopes != Send|Read || !slices.Equal(k.Spools, []string{"a", "b"}) || k.ID() != someDigest {
		t.Errorf("got %+v, %v", k, err)
	}
	if command, err = s.RevokeCommand(t.Context(), someDigest); err != nil {
		t.Fatal(err)
	}
	c.apply(t, command)
	if _, err := s.Find(digest); err != ErrUnknown {
		t.Errorf("a revoked key gets %v", err)
	}
	if _, err := s.RevokeCommand(t.Context(), someDigest); err != ErrNotStored {
		t.Errorf("revoking a revoked key gets %v", err)
	}
	if found, err := s.Evict(t.Context()); !found || err != nil || len(c.machine.Read(1, ListQuery).Documents) > 0 {
		t.Errorf("the revoked key was not evicted: %v", err)
	}
}

func TestLookupsAreLimited(t *testing.T) {
	c, reading, release := newTestCluster(t), make(chan struct{}), make(chan struct{})
	c.onRead = func() error {
		reading <- struct{}{}
		<-release
		return fsm.ErrNotApplied
	}
	s := NewStore(c, nil, nil)
	var lookups sync.WaitGroup
	for range maxLookups {
		lookups.Go(func() {
			if _, err := s.Find(Digest{}); err != fsm.ErrNotApplied {
				t.Errorf("a failed lookup gets %v", err)
			}
		})
		<-reading
	}
	if _, err := s.Find(Digest{}); err != ErrBusy {
		t.Errorf("a lookup above the limit gets %v", err)
	}
	close(release)
	lookups.Wait()
	c.onRead = func() error { return nil }
	if _, err := s.Find(Digest{}); err != ErrUnknown {
		t.Errorf("a later lookup gets %v", err)
	}
}

// TestDocumentFields fails when a field is added to Document. A node grants nothing to a key
// with a field that it does not know. A command that writes a new field must therefore set
// [fsm.Command.Since], so that the cluster rejects the command until all nodes know the field.
func TestDocumentFields(t *testing.T) {
	var fields []string
	for i := range reflect.TypeFor[Document]().NumField() {
		fields = append(fields, reflect.TypeFor[Document]().Field(i).Name)
	}
	if want := []string{"Name", "Scopes", "Spools", "Queues", "Topics", "ExpiresAtMs", "CreatedAtMs", "LastUsedAtMs", "InFile"}; !slices.Equal(fields, want) {
		t.Errorf("the fields are %v, of which this test knows %v", fields, want)
	}
	for _, d := range []Document{{Queues: []string{"q"}}, {Topics: []string{"t"}}, {ExpiresAtMs: 1}} {
		if since := d.put(someDigest, 0).Since; since != fsm.Results {
			t.Errorf("%+v needs the log version %d", d, since)
		}
	}
	if since := (Document{Spools: []string{"s"}}).put(someDigest, 0).Since; since != 0 {
		t.Errorf("a key that every node knows needs the log version %d", since)
	}
}
