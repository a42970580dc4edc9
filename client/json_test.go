package client_test

import (
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/client"
)

func TestJSONPayloads(t *testing.T) {
	m, err := client.JSONMessage(map[string]int{"id": 7})
	must(t, err)
	var order struct{ ID int }
	if err := (&client.Delivery{Payload: m.Payload}).DecodeJSON(&order); err != nil || order.ID != 7 {
		t.Errorf("decoded %+v, %v", order, err)
	}
	if _, err := client.JSONMessage(func() {}); err == nil || new(client.Delivery).DecodeJSON(&order) == nil {
		t.Error("a function was encoded, or an empty payload decoded")
	}
}

func TestAnyTextIsAKey(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	queue := newQueue(t, c, client.Settings{DedupWindowSeconds: new(3600)})
	long := strings.Repeat("k", 257)
	for _, key := range []string{" ä ", long} {
		_, err := c.Send(ctx, queue, client.Message{Key: key})
		must(t, err)
	}
	results, err := c.SendBatch(ctx, queue, []client.Message{{Key: "ä"}, {KeyHash: "33e6d73fee82904c8d7afb78de1154d1"}, {Key: long}})
	must(t, err)
	for i, r := range results {
		if !r.Duplicate {
			t.Errorf("message %d was stored again", i)
		}
	}
	if found, err := c.FindKey(ctx, long); err != nil || len(found) == 0 {
		t.Errorf("found %v, %v", found, err)
	}
}
