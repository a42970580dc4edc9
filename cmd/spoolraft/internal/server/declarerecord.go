package server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"

	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/apply"
	"github.com/spoolraft/spoolraft/fsm"
)

// record is the cluster's memory of what the nodes' queue files have said. It lets a node tell a changed file from
// one that an operator has overruled. cmd/spoolraft/DESIGN.md has the cases.
type record struct {
	isKept bool // false until the cluster has adopted [fsm.Declarations]
	shards map[string]shard
	stored map[string]fsm.DocumentInfo
}

// shard is the text of one [fsm.DeclarationsDocument], so its JSON form must stay compatible. It maps "KIND NAME" to
// an entry. There are up to 256 shards, because the size of a document is limited.
type shard map[string]entry

// entry holds digests of an object's contents.
type entry struct {
	Latest string            `json:"latest"` // what was declared last
	Nodes  map[string]string `json:"nodes"`  // what each node's file said when it last started
}

// placeOf returns the name of an object's shard, and its key there.
func placeOf(o apply.Object) (name, key string) {
	key = o.Kind + " " + o.Name
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:1]), key
}

func readRecord(ctx context.Context, member *cluster.Node) (*record, error) {
	r := &record{shards: map[string]shard{}, stored: map[string]fsm.DocumentInfo{}}
	leader, err := member.Read(ctx, fsm.Query{Kind: fsm.QuerySpool, Spool: fsm.DefaultSpool})
	r.isKept = leader.Rules >= fsm.Declarations
	if err != nil || !r.isKept {
		return r, err
	}
	found, err := member.Read(ctx, fsm.Query{Kind: fsm.QueryDocuments, Document: fsm.DeclarationsDocument, Limit: fsm.MaxDocuments})
	for _, d := range found.Documents {
		s := shard{}
		err = errors.Join(err, json.Unmarshal([]byte(d.Document), &s))
		r.shards[d.Name] = s
		r.stored[d.Name] = d
	}
	return r, err
}

// isNew reports whether a node must declare a content: it has changed at that node, and no other node has declared
// that change already. A node that has not had the file before compares it with those of all the others.
func (r *record) isNew(node string, c apply.Content) bool {
	name, key := placeOf(c.Object)
	e := r.shards[name][key]
	earlier := slices.Collect(maps.Values(e.Nodes))
	if own, ok := e.Nodes[node]; ok {
		earlier = []string{own}
	}
	return c.Digest != e.Latest && !slices.Contains(earlier, c.Digest)
}

// note records that a node has dealt with a content.
func (r *record) note(node string, c apply.Content) {
	name, key := placeOf(c.Object)
	e := r.shards[name][key]
	if r.isNew(node, c) {
		e.Latest = c.Digest
	}
	if e.Nodes == nil {
		e.Nodes = map[string]string{}
	}
	e.Nodes[node] = c.Digest
	if r.shards[name] == nil {
		r.shards[name] = shard{}
	}
	r.shards[name][key] = e
}

// mayHaveDeclared reports false if an object is known to come from no node's file.
func (r *record) mayHaveDeclared(o apply.Object) bool {
	name, key := placeOf(o)
	_, found := r.shards[name][key]
	return found || !r.isKept
}

// forgetAllBut records that a node has no other contents, and that only these peers are left beside it. An object
// that is in no member's files is forgotten, so a file that is added again counts as new.
func (r *record) forgetAllBut(node string, contents []apply.Content, peers []string) {
	kept := map[string]bool{}
	for _, c := range contents {
		_, key := placeOf(c.Object)
		kept[key] = true
	}
	for _, s := range r.shards {
		for key, e := range s {
			maps.DeleteFunc(e.Nodes, func(name, _ string) bool {
				if name == node {
					return !kept[key]
				}
				return !slices.Contains(peers, name)
			})
			if len(e.Nodes) == 0 {
				delete(s, key)
			}
		}
	}
}

var errRecordChanged = errors.New("another node has changed the record of the queue files")

// save stores the shards that have changed, unless another node has changed them since they were read.
func (r *record) save(ctx context.Context, member *cluster.Node, logger *slog.Logger) (err error) {
	var puts []fsm.Command
	for name, s := range r.shards {
		text, _ := json.Marshal(s) // Strings always encode.
		if was := r.stored[name]; string(text) != was.Document {
			puts = append(puts, fsm.Command{Op: fsm.OpPutDocument, Kind: fsm.DeclarationsDocument, Name: name, Version: was.Version, Payload: string(text)})
		}
	}
	for _, o := range member.DoAll(ctx, puts) {
		switch {
		case o.Err != nil:
			err = o.Err
		case o.Result.Code == fsm.CodeVersionConflict:
			err = errRecordChanged
		case o.Result.Code != fsm.CodeOK:
			logger.Error("there are too many queue files to record, so the next start declares some of them again: use spoolraft apply instead")
		}
	}
	return err
}
