package compress

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/filler"
)

func TestFillerIsNotCompressed(t *testing.T) {
	for _, size := range []int{0, 2, 512, 4000, 100_000, 1 << 20, 3 << 20} {
		for _, text := range []string{filler.Text(size), filler.Pad("head", size)} {
			if len(text) != size {
				t.Errorf("got %d bytes, want %d", len(text), size)
			}
			Try(text, func(small string) { t.Errorf("%d bytes are compressed to %d", size, len(small)) })
		}
	}
}

// The simulator and the fault harness find compressed payloads in files by their letters.
func TestCompressionKeepsTheLetters(t *testing.T) {
	for size := 512; size <= 1<<20; size += size / 3 {
		text, found := filler.Compressible(filler.Pad("<m1>", size)), false
		Try(text, func(small string) { found = strings.Contains(small, strings.TrimRight(text, ".")) })
		if !found {
			t.Errorf("%d bytes are not compressed, or their letters have changed", size)
		}
	}
}
