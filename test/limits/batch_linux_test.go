package limits

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/filler"
	"github.com/spoolraft/spoolraft/test/support/parts"
)

// batch describes one request. Every batch reaches the queue q0.
type batch struct {
	id          int
	path        string
	items, size int
	attributes  int
	field       string // "group", "tenant" or ""
	names       int    // the number of different groups or tenants
}

// message identifies an item of a batch.
type message struct{ batch, item int }

func (m message) payload(size int) string {
	head := fmt.Sprintf("%d %d %d .", m.batch, m.item, size)
	return filler.Pad(head, size)
}

func (b batch) body() []byte {
	attributes := make([]string, b.attributes)
	for i := range attributes {
		attributes[i] = fmt.Sprintf(`"a%d":"value"`, i)
	}
	body := append(make([]byte, 0, b.items*(b.size+1000)), `{"items":[`...)
	for i := range b.items {
		body = fmt.Appendf(body, `{"payload":"%s","dedupString":"%d-%d","attributes":{%s}`, message{b.id, i}.payload(b.size), b.id, i, strings.Join(attributes, ","))
		if b.field != "" {
			body = fmt.Appendf(body, `,%q:"%064d%064d"`, b.field, b.id, i%b.names)
		}
		body = append(body, "},"...)
	}
	return append(body[:len(body)-1], "]}"...)
}

type outcome struct {
	Status int
	Kind   string
}

func (o outcome) stored() bool { return o.Status/100 == 2 }

func (o outcome) temporary() bool {
	return o.Status == 408 || o.Status == 500 || o.Status == 503 || o.Kind == "dedup_in_flight"
}

// post makes one attempt, and returns the outcome of each item. A broken connection counts as 500.
func (b batch) post(n *parts.Node) []outcome {
	var got struct{ Items []outcome }
	status := 500
	r, _ := http.NewRequest(http.MethodPost, n.URL+"/v1/spools/default"+b.path, bytes.NewReader(b.body()))
	r.Header.Set("Authorization", "Bearer dev")
	if response, err := http.DefaultClient.Do(r); err == nil {
		defer response.Body.Close()
		if json.NewDecoder(response.Body).Decode(&got) == nil {
			status = response.StatusCode
		}
	}
	if status == http.StatusOK {
		return got.Items
	}
	return slices.Repeat([]outcome{{Status: status}}, b.items)
}

// consume empties q0. It checks the payloads and the order within each group, and that the queue held
// exactly the given messages. Those that map to false may be absent.
func (c *cluster) consume(stored map[message]bool) {
	ids, last := make(map[message]string), make(map[string]int)
	await.UntilState(c.t, "the backlog is consumed", func() (bool, string) {
		for {
			deliveries, err := c.api.ReceiveBatchWith(c.t.Context(), queueName(0), 1000, client.ReceiveOptions{PerGroup: 1000})
			if len(deliveries) == 0 {
				stats, errStats := c.api.Stats(c.t.Context(), client.List{}, queueName(0))
				return errStats == nil && stats.Queues.Items[0].Stats.Total == 0, fmt.Sprint(err, errStats, stats, c.freeMiB())
			}
			var acks []client.Settle
			for _, d := range deliveries {
				var m message
				var size int
				_, err := fmt.Sscan(string(d.Payload), &m.batch, &m.item, &size)
				if _, sent := stored[m]; err != nil || !sent || string(d.Payload) != m.payload(size) {
					c.t.Fatalf("the message %+v is damaged, or was reported as rejected", m)
				}
				switch id, seen := ids[m]; {
				case seen && id != d.ID:
					c.t.Fatalf("the message %+v was stored twice", m)
				case !seen && d.Group != "" && m.item < last[d.Group]:
					c.t.Fatalf("the message %+v is out of order", m)
				}
				ids[m], last[d.Group] = d.ID, m.item
				acks = append(acks, client.Settle{Lease: d.Lease, Op: client.OpAck})
			}
			if _, err := c.api.SettleBatch(c.t.Context(), acks); err != nil {
				return false, err.Error()
			}
		}
	})
	for m, confirmed := range stored {
		if confirmed && ids[m] == "" {
			c.t.Fatalf("the message %+v is lost", m)
		}
	}
}
