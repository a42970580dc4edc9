package storage

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/hashicorp/raft-wal/segment"
)

// The layout of a segment, from raft-wal's README. A frame's header has its type in the first byte
// and its length in the last four. Its data is padded to a multiple of the header's size.
const (
	segmentHeaderBytes = 32
	frameHeaderBytes   = 8
)

// endOfEntries skips the given number of entries in a segment. It returns the end offset of the write that
// contains the last of those entries. If that write also contains the segment's index, indexStart is the
// offset of the index.
func endOfEntries(f io.ReaderAt, entries uint64) (end int64, indexStart uint64, err error) {
	var header [frameHeaderBytes]byte
	for end = segmentHeaderBytes; ; {
		if _, err := f.ReadAt(header[:], end); err != nil {
			return 0, 0, err
		}
		end += frameHeaderBytes
		switch header[0] {
		case segment.FrameCommit: // A commit frame has a checksum in place of a length.
			if entries == 0 {
				return end, indexStart, nil
			}
			continue
		case segment.FrameIndex:
			indexStart = uint64(end)
		default:
			entries--
		}
		end += frameDataBytes(header)
	}
}

func frameDataBytes(header [frameHeaderBytes]byte) int64 {
	length := int64(binary.LittleEndian.Uint32(header[4:]))
	return (length + frameHeaderBytes - 1) / frameHeaderBytes * frameHeaderBytes
}

// checkSegment verifies the checksum of each write, up to the one that completed the given
// number of entries or sealed the segment. The checksums cover the headers and the index too.
func checkSegment(r io.Reader, entries uint64) error {
	sum, buf := crc32.New(castagnoli), make([]byte, smallWriteBytes)
	var header [frameHeaderBytes]byte
	for data := int64(segmentHeaderBytes); ; {
		if _, err := io.CopyBuffer(sum, io.LimitReader(r, data), buf); err != nil {
			return err
		}
		if _, err := io.ReadFull(r, header[:]); err != nil {
			return err
		}
		switch header[0] {
		case segment.FrameCommit:
			if binary.LittleEndian.Uint32(header[4:]) != sum.Sum32() {
				return errors.New("a write fails its checksum")
			}
			if entries == 0 {
				return nil
			}
			sum.Reset()
			data = 0
			continue
		case segment.FrameIndex:
			entries = 0
		case segment.FrameEntry:
			entries -= min(entries, 1)
		default:
			return errors.New("it ends before its last entry")
		}
		sum.Write(header[:])
		data = frameDataBytes(header)
	}
}
