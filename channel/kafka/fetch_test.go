package kafka

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/test/support/await"
)

// Locating a partition needs the group's coordinator, which may have failed together with the leader.
func TestANewLeaderIsFollowedWithoutLocatingThePartition(t *testing.T) {
	t.Parallel()
	q, brokers := fakeQueue(t, 1, kfake.NumBrokers(2))
	takeovers := func() (n int) {
		q.mu.Lock()
		defer q.mu.Unlock()
		for _, c := range q.commands {
			if c.Op == fsm.OpMoveMark && c.Generation == 0 {
				n++
			}
		}
		return n
	}
	q.produce(0, "a")
	q.consume()
	q.awaitStored("a")
	before := takeovers()
	q.must(brokers.MoveTopicPartition(q.topic, 0, 1-brokers.LeaderFor(q.topic, 0)))
	q.produce(0, "b")
	q.awaitStored("a b")
	if n := takeovers() - before; n != 0 {
		t.Errorf("%d marks were taken over again", n)
	}
}

// The group member would otherwise use a broker's old address until its metadata expires.
func TestAnUnansweredFetchRefreshesTheMembersMetadata(t *testing.T) {
	t.Parallel()
	q, brokers := fakeQueue(t, 1)
	q.produce(0, "a")
	i := q.consume()
	q.awaitStored("a")
	// This member consumes nothing, so it has no other reason to ask for metadata.
	member, err := kgo.NewClient(kgo.SeedBrokers(brokers.ListenAddrs()...), kgo.MetadataMaxAge(time.Hour))
	q.must(err)
	defer member.Close()
	s := &session{ingress: i, member: member}
	s.recoverFetch(&run{partition: &partition{}, working: over()}, io.EOF, false)
	await.Until(q, "the broker's address", func() bool { return len(member.DiscoveredBrokers()) == 1 })
}

// A producer that compresses a stream declares the window of its compression level, however little it writes.
func TestOnlyTheContentOfAZstdFrameCountsTowardTheLimit(t *testing.T) {
	t.Parallel()
	q, _ := fakeQueue(t, 1)
	q.memory = newMemory(&smallBudget{})
	codecs, limit := q.consume().codecs, int(q.memory.maxBatch)
	for _, size := range []int{100, limit, limit + 1} {
		for windowLog := byte(17); windowLog <= 31; windowLog++ {
			got, err := codecs.Decompress(zstdZeros(size, windowLog), kgo.CodecZstd)
			right := bytes.Equal(got, make([]byte, size))
			if size > limit {
				right = errors.Is(err, kgo.ErrMaxDecompress)
			}
			if !right {
				t.Errorf("%d bytes in a window of 2^%d expand to %d bytes, %v", size, windowLog, len(got), err)
			}
		}
	}
}

// zstdZeros returns a frame of zeros that declares a window, but not its size.
func zstdZeros(size int, windowLog byte) []byte {
	const blockBytes, lastBlock, repeatedByte = 1 << 16, 1, 2
	frame := append([]byte(zstdMagic), 0, (windowLog-10)<<3)
	for ; size > 0; size -= blockBytes {
		header := min(size, blockBytes)<<3 | repeatedByte
		if size <= blockBytes {
			header |= lastBlock
		}
		frame = append(frame, byte(header), byte(header>>8), byte(header>>16), 0)
	}
	return frame
}
