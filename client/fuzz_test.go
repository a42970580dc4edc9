package client

import (
	"slices"
	"testing"
)

// FuzzReadBatch checks that any response is either decoded or rejected, and that the memory
// used is proportional to its size.
func FuzzReadBatch(f *testing.F) {
	f.Add([]byte{1, 3, 2, 7, 0xc9, 1, 1, 1, 5, 0, 0, 2, 0xcc, 1})                               // a stored item and a truncated status
	f.Add([]byte{1, 3, 1, 9, 0x90, 3, 8, 0, 1, 'k', 1, 'm', '{', '}'})                          // an error with details
	f.Add([]byte{1, 3, 1, 9, 0x90, 2, 8, 0, 1, 'k', 1, 'm', '{', '}'})                          // a success with an error
	f.Add([]byte{1, 4, 1, 8, 1, 1, 0, 0, 1, 'l', 'x', 'y'})                                     // a delivery
	f.Add([]byte{1, 4, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})                // an impossibly large item count
	f.Add(appendBatch(nil, batchOutcomes, []int{0}, func(b []byte, _ int) []byte { return b })) // an empty item
	f.Add([]byte{1, 7, 1, 12, 1, 1, 0, 0, 0, 0, 2, 0xff, 0xff, 0xff, 0xff, 0x7f})               // an impossibly large attribute count
	f.Fuzz(func(t *testing.T, body []byte) {
		kept := slices.Clone(body)
		outcomes, ok := readBatch(body, batchOutcomes, readOutcome)
		if ok && len(outcomes) > len(body) {
			t.Errorf("%d outcomes in %d bytes", len(outcomes), len(body))
		}
		for _, o := range outcomes {
			if ok && (o.err == nil) != (o.status >= 200 && o.status <= 299) {
				t.Errorf("status %d has the error %v", o.status, o.err)
			}
		}
		if deliveries, ok := readDeliveries(body); ok && len(deliveries) > len(body) {
			t.Errorf("%d deliveries in %d bytes", len(deliveries), len(body))
		}
		if !slices.Equal(body, kept) {
			t.Error("reading changes the answer")
		}
	})
}
