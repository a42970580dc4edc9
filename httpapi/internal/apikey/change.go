package apikey

import (
	"context"
	"time"

	"github.com/spoolraft/spoolraft/fsm"
)

// PutCommand returns the command that creates or changes the API key with the given id, and reports
// whether the key is new. It sets the timestamps in d. The command is safe to repeat: the client chooses
// the key and thus its id, so a repeat cannot create a second key.
func (s *Store) PutCommand(ctx context.Context, id string, d *Document, now time.Time) (command *fsm.Command, created bool, err error) {
	k, err := s.read(ctx, id)
	if err != nil {
		return nil, false, err
	}
	d.CreatedAtMs = now.UnixMilli()
	if k.usable() {
		d.CreatedAtMs, d.LastUsedAtMs = k.stored.document.CreatedAtMs, k.stored.document.LastUsedAtMs
	}
	return d.put(id, 0), !k.usable(), nil
}

// UpdateCommand is like [Store.PutCommand], but returns [ErrNotStored] for a key that is missing or revoked. The
// command ends in a version conflict if the key changes first, so it cannot undo a revocation.
func (s *Store) UpdateCommand(ctx context.Context, id string, d *Document) (*fsm.Command, error) {
	k, err := s.read(ctx, id)
	if err != nil {
		return nil, err
	}
	if !k.usable() {
		return nil, ErrNotStored
	}
	d.CreatedAtMs = k.stored.document.CreatedAtMs
	d.LastUsedAtMs = k.stored.document.LastUsedAtMs
	return d.put(id, k.version()), nil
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
