package client_test

import (
	"strings"
	"testing"
	"time"

	"github.com/spoolraft/spoolraft/client"
)

func TestDeliveryTime(t *testing.T) {
	t.Parallel()
	s := newSpool(t, address, client.Settings{})
	want := time.Now().AddDate(1, 0, 0).Truncate(time.Second).In(time.FixedZone("", 3600))
	m := client.Message{DeliverAt: want.Add(-time.Microsecond)}
	_, err := s.Send(t.Context(), "q", m)
	must(t, err)
	s.send(client.Message{Payload: []byte("now")}, m)
	page, err := s.Messages(t.Context(), "q", client.MessageList{State: "delayed"})
	if err != nil || len(page.Items) != 2 || !page.Items[0].VisibleAt.Equal(want) || !page.Items[1].VisibleAt.Equal(want) {
		t.Errorf("the delayed messages are %+v, want two for %v (%v)", page.Items, want, err)
	}

	m.DeliverAt = time.Unix(want.UnixMilli(), 0)
	_, single := s.Send(t.Context(), "q", m)
	_, batch := s.SendBatch(t.Context(), "q", []client.Message{m})
	for _, err := range []error{single, batch} {
		if err == nil || !strings.Contains(err.Error(), "ten years") {
			t.Errorf("milliseconds that were taken for seconds give %v", err)
		}
	}
}
