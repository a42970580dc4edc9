package apikey

import (
	"context"
	"slices"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// Change is a planned creation or change of a key.
type Change struct {
	Was, Now Document // Was is zero if the key is new or was revoked.
	// Command ends in a version conflict if the key changes first, so it cannot undo a revocation or a limit. It is safe
	// to repeat a change: the client chooses the key and thus its id, so a repeat cannot create a second key.
	Command *fsm.Command
}

// Creates reports whether the key is new.
func (c Change) Creates() bool { return c.Was.Name == "" }

// Plan returns the change that a request makes to the key with the given id.
func (s *Store) Plan(ctx context.Context, id string, r Request, now time.Time) (c Change, err error) {
	k, err := s.read(ctx, id)
	if err != nil {
		return c, err
	}
	if k.usable() {
		c.Was = k.stored.document
	}
	c.Now = r.appliedTo(c.Was)
	if c.Creates() {
		c.Now.CreatedAtMs = now.UnixMilli()
	}
	c.Command = c.Now.put(id, k.version())
	return c, nil
}

// NameIsTaken reports whether a key with another id has this name, in the cluster or in this node's key file.
func (s *Store) NameIsTaken(ctx context.Context, name, id string) (bool, error) {
	a, err := s.cluster.Read(ctx, ListQuery)
	hasName := func(info fsm.DocumentInfo) bool {
		d, listed := Decode(info)
		return listed && d.Name == name && info.Name != id
	}
	return slices.ContainsFunc(a.Documents, hasName) || s.file.HasName(name, id), err
}

// RevokeCommand returns the command that revokes a key by removing its scopes.
func (s *Store) RevokeCommand(ctx context.Context, id string) (*fsm.Command, error) {
	k, err := s.read(ctx, id)
	if err != nil {
		return nil, err
	}
	if k == nil || k.stored.revoked {
		return nil, ErrNotStored
	}
	d := k.stored.document
	d.Scopes = []string{}
	return d.put(id, 0), nil
}

// Evict makes room for a new key by deleting the key that was revoked longest ago. It skips a revoked key
// that a node still has in its key file, because deleting the revocation would make that key valid again.
// It reports whether it found a key to delete, in which case the caller can try again to store the new
// key.
func (s *Store) Evict(ctx context.Context) (found bool, err error) {
	a, err := s.cluster.Read(ctx, ListQuery)
	if err != nil {
		return false, err
	}
	var oldest fsm.DocumentInfo
	for _, d := range a.Documents {
		_, k := keyOf(d)
		if k != nil && k.stored.revoked && !k.stored.document.InFile && (oldest.Version == 0 || d.Version < oldest.Version) {
			oldest = d
		}
	}
	if oldest.Version == 0 {
		return false, nil
	}
	// Ignore the command's result. If the revoked key has changed since it was read above, the command does
	// not delete it, and the caller's next call of Evict can choose another key.
	_, err = s.cluster.Do(ctx, &fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.APIKeyDocument, Name: oldest.Name, Version: oldest.Version})
	if err != nil {
		return false, WriteError{err}
	}
	return true, nil
}
