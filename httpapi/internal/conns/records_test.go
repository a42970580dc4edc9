package conns

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

func TestOnlyCompleteRecordsCount(t *testing.T) {
	for seed := range uint64(200) {
		dice := rand.New(rand.NewPCG(seed, 0))
		var sent []byte
		var ends []int
		for range 20 {
			length := dice.IntN(1 << dice.IntN(15))
			sent = binary.BigEndian.AppendUint16(append(sent, 23, 3, 3), uint16(length))
			for range length {
				sent = append(sent, byte(dice.Uint32()))
			}
			ends = append(ends, len(sent))
		}
		var r records
		counted, want := 0, 0
		for read := 0; read < len(sent); {
			next := min(read+1+dice.IntN(1<<dice.IntN(15)), len(sent))
			counted += r.complete(sent[read:next])
			read = next
			for len(ends) > 0 && ends[0] <= read {
				want, ends = ends[0], ends[1:]
			}
			if counted != want {
				t.Fatalf("seed %d: %d of %d bytes count, want %d", seed, counted, read, want)
			}
		}
	}
}
