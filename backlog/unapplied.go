package backlog

import (
	"cmp"
	"errors"
	"hash/crc32"
	"hash/maphash"
	"iter"
	"os"
	"slices"

	"github.com/spoolraft/spoolraft/durable"
	"github.com/spoolraft/spoolraft/fsm"
)

// Log yields the batches that a node has stored but not applied, in order. A batch is valid until
// the next one is yielded.
type Log = iter.Seq2[*fsm.Batch, error]

// unapplied copies the payloads that a snapshot needs out of the log that it replaces.
//
// The log cannot be applied to learn its messages' ids, because its end may be uncommitted. But
// an entry's time is the birth time of its messages, and that time, the length and the checksum
// identify a payload. If two different texts share all three, neither is used.
type unapplied struct {
	log          Log
	fromMs, toMs int64 // No message of the log was born outside these times.
	wanted       []wantedPayload
}

type payloadKey struct {
	bornMs     int64
	bytes, sum uint32
}

func (k payloadKey) compare(o payloadKey) int {
	return cmp.Or(cmp.Compare(k.bornMs, o.bornMs), cmp.Compare(k.bytes, o.bytes), cmp.Compare(k.sum, o.sum))
}

// wantedPayload is a payload that the log may have, and its place in a planned file.
type wantedPayload struct {
	payloadKey
	in      *file
	at      int64
	written uint64 // a stronger hash of the text that was written, or 0
}

// texts calls visit for each text of the log, with the log time at which it would be stored.
func (u *unapplied) texts(visit func(nowMs int64, text string) error) error {
	nowMs := u.fromMs
	for batch, err := range u.log {
		if err != nil {
			return err
		}
		nowMs = max(nowMs, batch.NowMs)
		for text := range batch.Texts() {
			if err := visit(nowMs, text); err != nil {
				return err
			}
		}
	}
	return nil
}

// readUnapplied finds the times of a log that follows a state whose log time is nowMs.
func readUnapplied(log Log, nowMs int64) (*unapplied, error) {
	u := &unapplied{log: log, fromMs: nowMs, toMs: nowMs - 1}
	return u, u.texts(func(nowMs int64, _ string) error {
		u.toMs = nowMs
		return nil
	})
}

func (u *unapplied) mayHave(b fsm.Birth) bool {
	return u != nil && u.fromMs <= b.AtMs && b.AtMs <= u.toMs
}

func (u *unapplied) want(b fsm.Birth, p *fsm.Placed) {
	u.wanted = append(u.wanted, wantedPayload{payloadKey: payloadKey{b.AtMs, p.Bytes, p.Sum}, in: p.In.(*file), at: p.At})
}

// copy writes the wanted payloads that the log has to their places, and fsyncs them. The files
// stay partial until a [Repairer] has checked them and fetched the rest.
func (u *unapplied) copy(in *Intake) error {
	if u == nil || len(u.wanted) == 0 {
		return nil
	}
	if err := durable.MakeDir(in.store.dir); err != nil {
		return err
	}
	slices.SortFunc(u.wanted, func(a, b wantedPayload) int { return a.compare(b.payloadKey) })
	files, seed := make(map[*file]*os.File), maphash.MakeSeed()
	write := func(w *wantedPayload, b []byte) (err error) {
		if files[w.in] == nil {
			to, err := os.OpenFile(w.in.path+partSuffix, os.O_WRONLY|os.O_CREATE, 0o600)
			if err != nil {
				return err
			}
			files[w.in], in.written = to, append(in.written, w.in.path)
		}
		n, err := files[w.in].WriteAt(b, w.at)
		in.store.written.Add(int64(n))
		return err
	}
	var b []byte
	err := u.texts(func(nowMs int64, text string) error {
		b = append(b[:0], text...)
		key, hash := payloadKey{nowMs, uint32(len(b)), crc32.Checksum(b, castagnoli)}, maphash.Bytes(seed, b)|1
		i, _ := slices.BinarySearchFunc(u.wanted, key, func(w wantedPayload, k payloadKey) int { return w.compare(k) })
		for ; i < len(u.wanted) && u.wanted[i].payloadKey == key && u.wanted[i].written != hash; i++ {
			w, content := &u.wanted[i], b
			if w.written != 0 {
				content = append([]byte{^b[0]}, b[1:]...) // This fails the checksum, so the payload is fetched.
			}
			w.written = hash
			if err := write(w, content); err != nil {
				return err
			}
		}
		return nil
	})
	for _, f := range files {
		err = errors.Join(err, f.Sync(), f.Close())
	}
	return err
}
