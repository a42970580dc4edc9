package kafka

import (
	"bytes"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

// zstdWindowAt is the position of the byte that describes a zstd frame's window.
const zstdWindowAt = 5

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
	var header zstd.Header
	if header.Decode(frame) != nil {
		return 0
	}
	return header.WindowSize
}
