package mac

import (
	"crypto/hmac"
	"crypto/sha256"
	"math"
	"math/rand/v2"
	"testing"
)

func TestSumMatchesTheStandardLibraryWhileKeysChange(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	keys := [][keyBytes]byte{{}, {1}, {keyBytes - 1: 1}}
	for size := range 3 * sha256.BlockSize {
		key, text := keys[random.Uint64()%3], make([]byte, size)
		_, _ = random.Read(text)
		want := hmac.New(sha256.New, key[:])
		want.Write(text)
		if got := Sum(key, text); !hmac.Equal(got[:], want.Sum(nil)) {
			t.Fatalf("the sum of %d bytes under the key %x is wrong", size, key)
		}
	}
}

func TestSumAllocatesNothingUnderTheSameKey(t *testing.T) {
	fewest := math.Inf(1)
	for range 100 { // The race detector makes a pool drop some of its items.
		fewest = min(fewest, testing.AllocsPerRun(1, func() { Sum([keyBytes]byte{1}, []byte("a short text")) }))
	}
	if fewest > 0 {
		t.Errorf("a sum takes %v allocations", fewest)
	}
}
