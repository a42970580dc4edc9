package load

import (
	"bytes"
	"compress/flate"
	"testing"
)

func TestConsecutivePayloadsCompressOnlyByContent(t *testing.T) {
	for json, want := range map[bool][2]float64{false: {1, 1.01}, true: {0.17, 0.21}} {
		const size, count = 1000, 100
		payload := Plan{Size: size, JSON: json}.payloads()
		var compressed bytes.Buffer
		w, _ := flate.NewWriter(&compressed, flate.DefaultCompression)
		for n := range count {
			w.Write(payload(PoolSize/size - count/2 + n)) // These pass the end of the pool.
		}
		w.Close()
		if got := float64(compressed.Len()) / (size * count); got < want[0] || got > want[1] {
			t.Errorf("with JSON %v, payloads compress to %.3f of their size, want %v to %v", json, got, want[0], want[1])
		}
	}
}
