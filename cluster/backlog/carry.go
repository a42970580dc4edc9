package backlog

import (
	"errors"
	"hash/maphash"
	"os"
	"slices"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/internal/disk/vfs"
)

const (
	// ambiguousMask is XORed into the first byte of a copied payload if two different payloads have the same
	// [Identity], so that it is unknown which of them is wanted. The mask makes the copy fail its checksum,
	// and a [Repairer] then fetches the right payload.
	ambiguousMask = 0x55
	// maxCarryFiles is the maximum number of files that a [carry] keeps open while it copies this node's
	// payloads into the new files for a leader's snapshot.
	maxCarryFiles = 32
)

// carry preserves the payloads that this node already has when a leader's snapshot replaces its log and
// state, so that the node need not fetch them from peers. It copies each payload from the old log or state
// to the position that [Intake.plan] has reserved for it in a new file. The new files keep a temporary
// name until a [Repairer] has checked them and fetched the payloads that are still missing.
type carry struct {
	// mask is XORed into the first byte of each copied payload. It is normally 0. If payloads are matched only
	// by length and checksum, a copy may belong to another message. The mask is then [guessMask], which
	// inverts the byte, so that ordinary reads of the copy fail its checksum.
	mask   byte
	wanted []wantedPayload
}

// wantedPayload is a payload that a [carry] looks for, with the position in a new file to copy it to.
type wantedPayload struct {
	Identity
	in *file
	at int64
	// written is a hash of the bytes that were copied, or 0 if none were. It tells apart payloads with the
	// same send time, length and checksum.
	written uint64
}

func (c *carry) want(bornMs int64, p *fsm.Placed) {
	c.wanted = append(c.wanted, wantedPayload{Identity: Identity{bornMs, p.Bytes, p.Sum}, in: p.In.(*file), at: p.At})
}

// search returns the index of the first entry of c.wanted whose identity is id. It works only after
// [carry.copy] has sorted c.wanted.
func (c *carry) search(id Identity) (int, bool) {
	return slices.BinarySearchFunc(c.wanted, id, func(w wantedPayload, id Identity) int { return w.compare(id) })
}

// copy saves the local payloads that the leader's snapshot needs, which c.wanted lists. The function texts
// yields the candidates. The method writes each wanted payload to the position that is reserved for it in
// a new payload file. [Intake.Finish] fsyncs the files.
func (c *carry) copy(in *Intake, texts func(visitText) error) error {
	if len(c.wanted) == 0 {
		return nil
	}
	if err := in.store.makeDir(); err != nil {
		return err
	}
	slices.SortFunc(c.wanted, func(a, b wantedPayload) int { return a.compare(b.Identity) })
	files, seed := make(map[*file]vfs.File), maphash.MakeSeed()
	closeDownTo := func(open int) (err error) {
		for f, to := range files {
			if len(files) > open {
				err = errors.Join(err, to.Close())
				delete(files, f)
			}
		}
		return err
	}
	write := func(w *wantedPayload, b []byte) error {
		if files[w.in] == nil {
			if err := closeDownTo(maxCarryFiles - 1); err != nil {
				return err
			}
			to, err := in.store.fs.OpenWriter(w.in.path+partSuffix, os.O_CREATE)
			if err != nil {
				return err
			}
			if files[w.in] = to; !in.unsynced[w.in] {
				in.unsynced[w.in], in.written = true, append(in.written, w.in.path)
			}
		}
		n, err := files[w.in].WriteAt(b, w.at)
		in.store.written.Add(int64(n))
		return err
	}
	var content []byte
	err := texts(func(bornMs int64, text []byte) error {
		id, hash := identify(bornMs, text), maphash.Bytes(seed, text)|1
		for i, _ := c.search(id); i < len(c.wanted) && c.wanted[i].Identity == id && c.wanted[i].written != hash; i++ {
			w, mask := &c.wanted[i], c.mask
			if w.written != 0 {
				mask = ambiguousMask
			}
			content, w.written = append(content[:0], text...), hash
			content[0] ^= mask
			if err := write(w, content); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, closeDownTo(0))
}
