package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"

	"github.com/spoolraft/spoolraft/internal/disk/rawdisk"
)

// These constants describe the layout of a Bolt file. All numbers in the file are little-endian. The first
// two pages hold metadata, and the page with the higher transaction id is current. The comments below list
// fields with their sizes in bytes.
const (
	boltMagic       = 0xED0CDAED
	boltVersion     = 2
	boltHeaderBytes = 16 // page header: id 8, kind 2, element count 2, overflow pages 4
	boltMetaBytes   = 64 // magic 4, version 4, page size 4, flags 4, root 8+8, free pages 8, pages 8, transaction 8, checksum 8

	boltElementBytes = 16 // in a branch: offset 4, key 4, page 8; in a leaf: flags 4, offset 4, key 4, value 4
	boltBranch       = 1
	boltLeaf         = 2

	boltIsBucket    = 1  // a flag of a leaf's element
	boltBucketBytes = 16 // a bucket's header: root page number (8 bytes) and sequence (8); an inline page follows if the root is 0
)

// walkBolt reads a Bolt file and calls visit for each value. It is safe to use on a damaged file. Bolt
// itself is unsafe on such a file, because it maps the file and can follow a bad page reference into other
// memory of the process.
func walkBolt(path string, visit func(bucket, key, value []byte) error) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return (&boltWalk{path: path, file: f}).values(nil, visit)
}

// walkOnDisk returns a walk of a file that Bolt has open. The file must exist.
func walkOnDisk(path string) *boltWalk { return &boltWalk{path: path, file: rawdisk.File(path)} }

// values calls visit for the values of each bucket, beginning with the page that holds the key from.
func (w *boltWalk) values(from []byte, visit func(bucket, key, value []byte) error) error {
	w.seen = make(map[uint64]bool)
	root, err := w.begin()
	if err != nil {
		return err
	}
	return w.tree(root, nil, func(flags uint32, name, bucket []byte) error {
		if flags != boltIsBucket || len(bucket) < boltBucketBytes {
			return w.damaged("it has data outside its buckets")
		}
		value := func(flags uint32, key, value []byte) error {
			if flags != 0 {
				return w.damaged("it has a nested bucket")
			}
			return visit(name, key, value)
		}
		if root := binary.LittleEndian.Uint64(bucket); root != 0 {
			return w.tree(root, from, value)
		}
		return w.elements(bucket[boltBucketBytes:], value)
	})
}

type boltWalk struct {
	path            string
	file            io.ReaderAt
	pageSize, pages uint64
	seen            map[uint64]bool
	cost            int64 // the work so far, in bytes of the scrub rate
}

func (w *boltWalk) damaged(format string, args ...any) error {
	return DamagedError{w.path, fmt.Sprintf(format, args...), nil}
}

func (w *boltWalk) Read(at, size uint64) ([]byte, error) {
	b := make([]byte, size)
	w.cost += max(int64(size), minEntryCost)
	if _, err := w.file.ReadAt(b, int64(at)); errors.Is(err, io.EOF) {
		return nil, w.damaged("it is truncated")
	} else if err != nil {
		return nil, asDamage(w.path, "it cannot be read", err)
	}
	return b, nil
}

// begin reads the metadata and returns the root page. It requires both copies of the metadata to be
// intact, because falling back to the older copy would silently lose data. A crash cannot tear a copy,
// because Bolt writes each copy within one sector.
func (w *boltWalk) begin() (root uint64, err error) {
	newest := uint64(0)
	for _, page := range [...]uint64{0, 1} {
		m, err := w.Read(page*w.pageSize+boltHeaderBytes, boltMetaBytes)
		if err != nil {
			return 0, err
		}
		sum := fnv.New64a()
		sum.Write(m[:56])
		if binary.LittleEndian.Uint32(m) != boltMagic || binary.LittleEndian.Uint32(m[4:]) != boltVersion || binary.LittleEndian.Uint64(m[56:]) != sum.Sum64() {
			return 0, w.damaged("its header is invalid")
		}
		w.pageSize = uint64(binary.LittleEndian.Uint32(m[8:]))
		if txid := binary.LittleEndian.Uint64(m[48:]); txid >= newest {
			newest, root, w.pages = txid, binary.LittleEndian.Uint64(m[16:]), binary.LittleEndian.Uint64(m[40:])
		}
	}
	_, err = w.Read(w.pages*w.pageSize-1, 1) // Check that the last page exists.
	return root, err
}

// tree calls visit for the elements of all leaves below a page. It skips the leaves before the key from.
func (w *boltWalk) tree(id uint64, from []byte, visit func(flags uint32, key, value []byte) error) error {
	if id < 2 || id >= w.pages || w.seen[id] {
		return w.damaged("it refers to page %d, which is missing or already in use", id)
	}
	w.seen[id] = true
	header, err := w.Read(id*w.pageSize, boltHeaderBytes)
	if err != nil {
		return err
	}
	more := uint64(binary.LittleEndian.Uint32(header[12:]))
	if binary.LittleEndian.Uint64(header) != id || id+more >= w.pages {
		return w.damaged("page %d has the wrong ID or extends past the end of the file", id)
	}
	page, err := w.Read(id*w.pageSize, (1+more)*w.pageSize)
	if err != nil {
		return err
	}
	if kind := binary.LittleEndian.Uint16(page[8:]); kind != boltBranch {
		return w.elements(page, visit)
	}
	var children []uint64
	err = w.each(page, func(at int) error {
		key := at + int(binary.LittleEndian.Uint32(page[at:]))
		end := key + int(binary.LittleEndian.Uint32(page[at+4:]))
		if from != nil && end <= len(page) && bytes.Compare(page[key:end], from) <= 0 {
			children = children[:0]
		}
		children = append(children, binary.LittleEndian.Uint64(page[at+8:]))
		return nil
	})
	for i := 0; i < len(children) && err == nil; i++ {
		err = w.tree(children[i], from, visit)
	}
	return err
}

// elements calls visit for each element of a leaf page.
func (w *boltWalk) elements(page []byte, visit func(flags uint32, key, value []byte) error) error {
	if len(page) < boltHeaderBytes || binary.LittleEndian.Uint16(page[8:]) != boltLeaf {
		return w.damaged("a page has an unexpected type")
	}
	var last []byte
	return w.each(page, func(at int) error {
		number := func(i int) int { return int(binary.LittleEndian.Uint32(page[at+4*i:])) }
		key, value := at+number(1), at+number(1)+number(2)
		end := value + number(3)
		if end > len(page) || bytes.Compare(last, page[key:value]) >= 0 {
			return w.damaged("a page holds a value that is longer than the page, or out of order")
		}
		last = page[key:value]
		return visit(uint32(number(0)), page[key:value:value], page[value:end:end])
	})
}

// each calls f with the offset of each element header in a page.
func (w *boltWalk) each(page []byte, f func(at int) error) error {
	for i := range int(binary.LittleEndian.Uint16(page[10:])) {
		at := boltHeaderBytes + i*boltElementBytes
		if at+boltElementBytes > len(page) {
			return w.damaged("a page holds more data than fits in it")
		}
		if err := f(at); err != nil {
			return err
		}
	}
	return nil
}
