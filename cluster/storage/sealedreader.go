package storage

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// sealedReader reads the entries of a sealed segment into reused buffers. raft-wal's own reader allocates a buffer for
// each entry above 64 KiB, only to copy the entry out of it. That garbage is a large part of the cost of a restart.
type sealedReader struct {
	types.ReadableFile
	info types.SegmentInfo
}

var entryBuffers = sync.Pool{New: func() any { return new([]byte) }}

// GetLog implements types.SegmentReader.
func (r sealedReader) GetLog(index uint64) (*types.PooledBuffer, error) {
	if index < r.info.MinIndex || index > r.info.MaxIndex {
		return nil, types.ErrNotFound
	}
	var offset [4]byte
	if _, err := r.ReadAt(offset[:], int64(r.info.IndexStart+(index-r.info.BaseIndex)*uint64(len(offset)))); err != nil {
		return nil, err
	}
	var header [frameHeaderBytes]byte
	frame := int64(binary.LittleEndian.Uint32(offset[:]))
	if _, err := r.ReadAt(header[:], frame); err != nil {
		return nil, err
	}
	length := int(binary.LittleEndian.Uint32(header[4:]))
	if header[0] != segment.FrameEntry || length > segment.MaxEntrySize {
		return nil, fmt.Errorf("%w: the segment's index does not point to an entry", types.ErrCorrupt)
	}
	buffer := entryBuffers.Get().(*[]byte)
	*buffer = slices.Grow((*buffer)[:0], length)[:length]
	if _, err := r.ReadAt(*buffer, frame+frameHeaderBytes); err != nil {
		return nil, err
	}
	return &types.PooledBuffer{Bs: *buffer, CloseFn: func() { entryBuffers.Put(buffer) }}, nil
}
