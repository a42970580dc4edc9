package main

import (
	"bytes"
	"fmt"

	api "github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/filler"
)

// orderPayload returns a payload that nodes compress.
func orderPayload(key string) []byte { return []byte(filler.Compressible(filler.Pad(key, 600))) }

// keepsPayloads receives the orders from before, during and after the upgrade, through each node in turn.
func (r *rollout) keepsPayloads() {
	r.t.Helper()
	keys := map[string]string{}
	for key, id := range r.ids {
		keys[id] = key
	}
	for turn := 0; len(keys) > 0; turn++ {
		m := r.members[turn%len(r.members)]
		got, err := clientOf(r.t, m).ReceiveBatchWith(r.t.Context(), "orders", 100, api.ReceiveOptions{Key: fmt.Sprint("orders-", turn)})
		if err != nil || len(got) == 0 {
			r.t.Fatalf("%s delivers none of the last %d orders: %v", m.id, len(keys), err)
		}
		for _, d := range got {
			if !bytes.Equal(d.Payload, orderPayload(keys[d.ID])) {
				r.t.Fatalf("%s delivers %s with the payload %q", m.id, keys[d.ID], d.Payload)
			}
			delete(keys, d.ID)
		}
	}
}
