package kafka

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These are the positions of fields in the header of a record batch. Formats before batchFormat have only
// the first offset, the length and the format.
const (
	lengthAt    = 8
	lengthEnd   = 12
	formatAt    = 16
	lastDeltaAt = 23
	countAt     = 57
	headerEnd   = 61

	batchFormat = 2
)

// batchHeader is what a batch says about itself before it is expanded.
type batchHeader struct {
	first, last int64 // offsets
	size, count int64
}

// headersOf returns the headers of the complete batches in a partition's part of a fetch response.
func headersOf(raw []byte) (all []batchHeader) {
	field := func(at int) int64 { return int64(binary.BigEndian.Uint32(raw[at:])) }
	for len(raw) > formatAt && lengthEnd+field(lengthAt) <= int64(len(raw)) {
		first := int64(binary.BigEndian.Uint64(raw))
		h := batchHeader{first: first, last: first, size: lengthEnd + field(lengthAt), count: 1}
		if raw[formatAt] == batchFormat && h.size >= headerEnd {
			h.last, h.count = first+field(lastDeltaAt), field(countAt)
		}
		all, raw = append(all, h), raw[h.size:]
	}
	return all
}

// oversizedError describes a batch that the node will not expand.
type oversizedError struct{ first, last, limit int64 }

func (e *oversizedError) Error() string {
	return fmt.Sprintf("the batch at offsets %d to %d expands to more than this node's limit of %.1f MiB. Its records stay in Kafka, and the partition waits. "+
		"Raise --memory, of which the limit is a tenth, or reset the group to offset %d to skip them", e.first, e.last, float64(e.limit)/(1<<20), e.last+1)
}

// expandOptions returns the options of a client whose decompressor keeps to the limit for a batch.
func expandOptions(m *memory) []kgo.Opt {
	return []kgo.Opt{kgo.MaxDecompressBatchBytes(int(m.maxBatch)), kgo.WithPools(noBuffers{})}
}

// noBuffers keeps the client from caching buffers, each of which would grow to the largest batch and be
// charged to nobody.
type noBuffers struct{}

func (noBuffers) GetDecompressBytes([]byte, kgo.CompressionCodecType) []byte { return nil }
func (noBuffers) PutDecompressBytes([]byte)                                  {}

// expansion is the result of [ingress.expand].
type expansion struct {
	held
	next       int64 // the offset after the expanded batches, which may have no committed records
	fetchBytes int64 // how much to fetch for another expansion of this size; 0 if unknown
	err        error // why the batch at the offset cannot be expanded
}

// expand decodes the committed records from an offset on. It stops after the batch with which they reach
// the wanted number of bytes.
func (i *ingress) expand(at place, offset int64, part kmsg.FetchResponseTopicPartition, want int64) expansion {
	headers, limit := headersOf(part.RecordBatches), i.memory.maxBatch
	if len(headers) == 0 {
		return expansion{next: offset}
	}
	// Uncompressed batches do not pass through the meter, so choose among them by their headers.
	var length, least int64
	for n, h := range headers {
		reachedOffset := n > 0 && headers[n-1].last >= offset
		if least += h.size + h.count*recordOverhead; least > limit || reachedOffset && least > want {
			break
		}
		length += h.size
	}
	if length == 0 {
		return expansion{err: &oversizedError{headers[0].first, headers[0].last, limit}}
	}
	part.RecordBatches = bytes.Clone(part.RecordBatches[:length]) // Records must not keep the whole response in memory.
	m := &meter{codecs: i.codecs, headers: headers, want: want, limit: limit}
	options := kgo.ProcessFetchPartitionOpts{
		Topic: at.topic, Partition: at.partition, Offset: offset, IsolationLevel: kgo.ReadCommitted(),
		KeepControlRecords: true, // The position must move past the end of a transaction.
	}
	decoded, next := kgo.ProcessFetchPartition(options, &part, m, m.count)
	// The records before a bad batch are delivered first. A later expansion then begins at that batch, and reports it.
	failed := decoded.Err != nil && !errors.Is(decoded.Err, errEnough)
	if failed && len(decoded.Records) == 0 {
		return expansion{err: batchError(decoded.Err, offset, limit)}
	}
	return expansion{
		held: held{records: decoded.Records, bytes: max(length+m.expanded, sizeOf(decoded.Records...))}, next: next,
		fetchBytes: max(m.fetched*want/max(m.fetched+m.expanded, 1), headers[0].size*5/4),
	}
}

// batchError says why the batch at an offset cannot be expanded.
func batchError(err error, offset, limit int64) error {
	if large, ok := errors.AsType[*kgo.ErrDecompressTooLarge](err); ok {
		return &oversizedError{large.Offset, large.NextOffset - 1, limit}
	}
	// The library wraps the cause in advice for its own callers.
	return fmt.Errorf("the batch at offset %d cannot be decoded: %w", offset, cmp.Or(errors.Unwrap(err), err))
}

var errEnough = errors.New("enough batches are expanded")

// meter is a decompressor that counts the memory of one expansion, and ends it once that is enough.
type meter struct {
	codecs      kgo.Decompressor
	headers     []batchHeader // of the remaining batches
	want, limit int64

	fetched, expanded int64
}

// Decompress implements [kgo.Decompressor].
func (m *meter) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if m.expanded > 0 && m.expanded >= m.want {
		return nil, errEnough
	}
	out, err := m.codecs.Decompress(src, codec)
	if err != nil {
		return nil, err
	}
	if int64(len(out))+m.headers[0].count*recordOverhead > m.limit {
		return nil, kgo.ErrMaxDecompress
	}
	m.expanded += int64(cap(out))
	return out, nil
}

// count is called after each batch.
func (m *meter) count(batch kgo.FetchBatchMetrics) {
	if batch.NumRecords > 0 {
		m.fetched += m.headers[0].size
		m.expanded += int64(batch.NumRecords) * recordOverhead
	}
	m.headers = m.headers[1:]
}
