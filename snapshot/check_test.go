package snapshot

import (
	"bytes"
	"os"
	"testing"
)

// TestCheck compares a snapshot's summary with its state. It then truncates, extends and alters
// the snapshot at every byte.
func TestCheck(t *testing.T) {
	for _, path := range []string{"testdata/v1.snapshot", "testdata/v2.snapshot", "testdata/v3.snapshot"} {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		m, err := Read(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := Scan(bytes.NewReader(data), nil)
		if err != nil || s.ClusterID != m.ClusterID() || s.Index != m.AppliedIndex() || s.NowMs != m.NowMs() || s.Queues == 0 || s.Messages == 0 {
			t.Errorf("%s: %+v, %v", path, s, err)
		}
		if (s.Channels > 0) != (s.Version > 1) {
			t.Errorf("%s: %d channels", path, s.Channels)
		}
		for i := range data {
			if _, _, err := Scan(bytes.NewReader(data[:i]), nil); err == nil {
				t.Fatalf("%s: taken for whole with %d of %d bytes", path, i, len(data))
			}
			data[i] ^= 1 << (i % 8)
			if _, _, err := Scan(bytes.NewReader(data), nil); err == nil {
				t.Fatalf("%s: taken for whole with another byte %d", path, i)
			}
			data[i] ^= 1 << (i % 8)
		}
		if _, _, err := Scan(bytes.NewReader(append(data, 0)), nil); err == nil {
			t.Errorf("%s: taken for whole with a byte more", path)
		}
	}
}
