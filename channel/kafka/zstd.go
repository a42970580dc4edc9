package kafka

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
)

// These describe the header of a zstd frame.
const (
	zstdMagic         = "\x28\xb5\x2f\xfd"
	zstdFlagsAt       = 4
	zstdWindowAt      = 5
	zstdSingleSegment = 1 << 5 // the flag of a frame that declares no window
)

// anyWindow makes a decompressor with a limit accept zstd frames that declare a larger window. The highest
// compression level declares 128 MiB for the smallest batch, which cannot refer back beyond its own start.
type anyWindow struct {
	limited kgo.Decompressor
	limit   uint64
}

// Decompress implements [kgo.Decompressor].
func (d anyWindow) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecZstd && windowOf(src) > d.limit {
		src = bytes.Clone(src)
		for src[zstdWindowAt] > 0 && windowOf(src) > d.limit {
			src[zstdWindowAt]--
		}
	}
	return d.limited.Decompress(src, codec)
}

// windowOf returns the size of the window that a zstd frame declares, or 0 if it declares none.
func windowOf(frame []byte) uint64 {
	isFrame := len(frame) > zstdWindowAt && bytes.HasPrefix(frame, []byte(zstdMagic))
	if !isFrame || frame[zstdFlagsAt]&zstdSingleSegment != 0 {
		return 0
	}
	base, eighths := uint64(1024)<<(frame[zstdWindowAt]>>3), uint64(frame[zstdWindowAt]&7)
	return base + base/8*eighths
}
