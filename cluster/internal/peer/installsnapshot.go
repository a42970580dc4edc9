package peer

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cluster/storage"
)

// InstallSnapshot implements raft.Transport. A stored snapshot refers to this node's payload files, which
// the peer does not have. If possible, the peer gets an outline, which is the snapshot without those
// payloads, and fetches the payloads afterwards. Otherwise the peer gets a snapshot that includes the
// payloads.
func (t *Transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	stored, ok := data.(*storage.StoredSnapshot)
	if !ok {
		return t.pools.to(id).InstallSnapshot(id, to, args, resp, data)
	}
	open := stored.Whole
	if t.config.MayOutline(member.ID(id)) {
		open = stored.Outline
	}
	stream, bytes, err := open()
	if err != nil {
		return err
	}
	defer stream.Close()
	args.Size = bytes
	return t.pools.to(id).InstallSnapshot(id, to, args, resp, stream)
}
