package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/fsm"
)

// partsBroker ends each page after so many bytes, and fails once it has served some reads.
type partsBroker struct {
	*sqsBroker
	maxBytes  int
	readsLeft int
}

func (b *partsBroker) Read(ctx context.Context, q fsm.Query) (fsm.QueryResult, error) {
	b.readsLeft--
	if b.readsLeft < 0 {
		return fsm.QueryResult{}, fsm.ErrNoLeader
	}
	q.MaxBytes = min(q.MaxBytes, b.maxBytes)
	return b.sqsBroker.Read(ctx, q)
}

// newLongPages returns a server with queues, topics and schedules named n0, n1 and so on, and a query that names the queues.
func newLongPages(t *testing.T, count int) (s *Server, b *partsBroker, queues string) {
	rig := newSQSRig(t)
	b = &partsBroker{sqsBroker: rig.broker, readsLeft: 1 << 30}
	s = newTestServer(t, b, withMemory(1<<30))
	named := make(url.Values)
	rig.ok("CreateQueue", `"QueueName":"target"`)
	for i := range count {
		name := fmt.Sprint("n", i)
		named.Add("queue", name)
		rig.ok("CreateQueue", `"QueueName":"`+name+`","tags":{"a":"`+strings.Repeat("v", 20*i)+`"}`)
		wantStatus(t, do(s, "POST", spoolURL+"/queues/"+name+"/send", "x"), 201)
		wantStatus(t, do(s, "PUT", spoolURL+"/topics/"+name, `{"subscriptions":{"target":{}}}`), 201)
		wantStatus(t, do(s, "PUT", spoolURL+"/schedules/"+name, `{"cron":"0 0 29 2 *","queue":"target"}`), 201)
	}
	return s, b, named.Encode()
}

func TestAPageInPartsEqualsTheWholePage(t *testing.T) {
	const count = 9
	s, b, queues := newLongPages(t, count)
	type listed struct {
		Items []struct{ Name string }
		Next  string
	}
	get := func(target, prefer string) string {
		var got struct {
			listed
			Queues     listed
			QueueCount int
			Stats      struct{ Total int }
		}
		w := do(s, "GET", target, "", "Prefer", prefer)
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || len(slices.Concat(got.Items, got.Queues.Items)) == 0 {
			t.Fatalf("%s: %v: %s", target, err, w.Body)
		}
		return fmt.Sprintf("%+v", got)
	}
	dice := rand.New(rand.NewPCG(1, 0))
	inParts := 0
	for range 200 {
		path := []string{"/schedules?", "/topics?queue=target&", "/stats?" + queues + "&"}[dice.IntN(3)]
		target := fmt.Sprint(spoolURL, path, "limit=", 1+dice.IntN(count+1), "&after=", []string{"", "n0", "n4"}[dice.IntN(3)])
		prefer := []string{"", preferPageTotals}[dice.IntN(2)]
		b.maxBytes = 0
		whole := get(target, prefer)
		b.maxBytes = 1 + dice.IntN(1000)
		before := b.readsLeft
		if got := get(target, prefer); got != whole {
			t.Fatalf("%s in parts of %d bytes:\n got %s\nwant %s", target, b.maxBytes, got, whole)
		}
		if before-b.readsLeft > 1 {
			inParts++
		}
	}
	if inParts < 50 || s.responses.Held() != 0 {
		t.Errorf("%d pages were read in parts, and %d bytes are still reserved", inParts, s.responses.Held())
	}
}

func TestAPageThatFailsHalfwayIsBroken(t *testing.T) {
	s, b, _ := newLongPages(t, 3)
	b.maxBytes = 1
	b.readsLeft = 2
	addr, _ := listen(t, s)
	r, _ := http.NewRequest("GET", "http://"+addr+spoolURL+"/schedules", nil)
	r.Header.Set("Authorization", "Bearer k")
	w, err := http.DefaultClient.Do(r)
	if err != nil {
		return
	}
	defer w.Body.Close()
	if body, err := io.ReadAll(w.Body); err == nil {
		t.Errorf("the response ended properly: %d %s", w.StatusCode, body)
	}
}
