package batch

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// BenchmarkJSON reads and writes batches of 100 items.
func BenchmarkJSON(b *testing.B) {
	for name, payload := range map[string]string{
		"short":  "order 1001",
		"plain":  strings.Repeat("some text ", 100),
		"quoted": strings.Repeat(`{"id":"ü-1001"},`, 60),
	} {
		items := make([]map[string]string, 100)
		deliveries := make([]Delivery, len(items))
		for i := range items {
			items[i] = map[string]string{"payload": payload, "dedupString": "invoice-1001"}
			deliveries[i] = Delivery{Delivery: &fsm.Delivery{Payload: payload}, Lease: "lease"}
		}
		body := string(must(json.Marshal(map[string]any{"items": items})))
		b.Run("read/"+name, func(b *testing.B) {
			for b.Loop() {
				must(jsonEncoding{}.DecodeSends(body))
			}
		})
		b.Run("write/"+name, func(b *testing.B) {
			for b.Loop() {
				jsonEncoding{}.EncodeDeliveries(deliveries, func(int) bool { return true })
			}
		})
	}
}
