package httpapi

import (
	"context"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
)

// everyKey asks for all that the cluster keeps.
var everyKey = fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.APIKeyDocument, Limit: fsm.MaxDocuments}

// revocation is the command that revokes a key. The cluster keeps it, as one that may do
// nothing: a node that has it in its file would go on by that.
func revocation(k *managedKey) *fsm.Command {
	d := k.document
	d.Scopes = []string{}
	return &fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.APIKeyDocument, Name: k.id, Payload: encodeJSON(d)}
}

// forgetRevoked makes room for another key in the place of the one that was revoked longest
// ago, of those that are in no file. It reports whether there may be room now.
func (s *Server) forgetRevoked() (room bool, p *problem) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	a, err := s.broker.Read(ctx, everyKey)
	if err != nil {
		return false, unavailable(err)
	}
	var oldest fsm.DocumentInfo
	for _, d := range a.Documents {
		_, k := keyOfDocument(d)
		if k != nil && k.managed.revoked && !k.managed.document.InFile && (oldest.Version == 0 || d.Version < oldest.Version) {
			oldest = d
		}
	}
	if oldest.Version == 0 {
		return false, nil
	}
	// Where it was changed or forgotten meanwhile, there may be another.
	_, err = s.broker.Do(ctx, &fsm.Command{Op: fsm.OpDeleteDocument, Kind: fsm.APIKeyDocument, Name: oldest.Name, Version: oldest.Version})
	if err != nil {
		return false, problemOfError(err)
	}
	return true, nil
}

// closeSpool takes a spool that goes from the keys that are for it, and revokes those that
// are for no other: none was made for the next spool of that name. A key that is changed
// meanwhile is looked at again. It reports whether there were any.
func (s *Server) closeSpool(spool string) (closed bool, p *problem) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	for again := true; again; {
		again = false
		a, err := s.broker.Read(ctx, everyKey)
		if err != nil {
			return closed, problemUnconfirmed
		}
		for _, d := range a.Documents {
			_, k := keyOfDocument(d)
			if !k.good() || !slices.Contains(k.spools, spool) {
				continue
			}
			command, kept := revocation(k.managed), k.managed.document
			kept.Spools = slices.DeleteFunc(slices.Clone(k.spools), func(s string) bool { return s == spool })
			if len(kept.Spools) > 0 {
				command.Payload = encodeJSON(kept)
			}
			command.Version = d.Version
			result, err := s.broker.Do(ctx, command)
			if err != nil {
				return closed, problemUnconfirmed
			}
			closed = true
			again = again || result.Code == fsm.CodeVersionConflict
		}
	}
	return closed, nil
}
